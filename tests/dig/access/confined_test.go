package access

import (
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

var (
	stranger = client{network: "tcp", from: outside}
	office   = client{network: "tcp", from: inside}
	provider = client{network: "tcp", from: outside, key: "all."}
)

// transfers returns those of the zones, by their labels below example, that a client can transfer.
func (s *server) transfers(c client, labels string) string {
	s.t.Helper()
	var got []string
	for label := range strings.FieldsSeq(labels) {
		if strings.Contains(s.ask(c, label+".example.", dns.TypeAXFR), "NOERROR") {
			got = append(got, label)
		}
	}
	return strings.Join(got, " ")
}

func (s *server) requireTransfers(when string, c client, labels, want string) {
	s.t.Helper()
	if got := s.transfers(c, labels); got != want {
		s.t.Errorf("%s, %+v transfers [%s], want [%s]", when, c, got, want)
	}
}

// reloadHeld reloads a configuration of which something must be held, and returns the output.
func (s *server) reloadHeld(config string) string {
	s.t.Helper()
	s.configure(config)
	out, code := run(s.t, nil, "reload", "--socket", s.path("c.sock"))
	if code != 1 {
		s.t.Fatalf("the reload has printed %q and exited with %d, want 1", out, code)
	}
	return strings.Join(strings.Fields(out), " ")
}

func (s *server) restart(config string, private ...string) {
	s.t.Helper()
	if err := s.Stop(); err != nil {
		s.t.Fatal(err)
	}
	s.boot(config, private...)
}

func TestWhoGetsPrivateZones(t *testing.T) {
	t.Parallel()
	const peer, labels = `transfer: {allow: ["key:all."]}`, "shop corp lab.corp"
	const corp = "corp.example: {" + private + "}"
	zones := map[string]string{"shop.example.": head, "corp.example.": head, "lab.corp.example.": head}
	for name, c := range map[string]struct{ config, want string }{
		"top level":        {peer + "\nzone: {" + corp + "}", "shop"},
		"all zones":        {`zone: {"*": {` + peer + "}, " + corp + "}", "shop"},
		"wider pattern":    {`zone: {"*.example": {` + peer + "}, " + corp + "}", "shop"},
		"wider list":       {`zone: {"*.example": {query-allow: [127.0.0.0/24], ` + peer + "}, " + corp + "}", "shop"},
		"own entry":        {"zone: {corp.example: {" + private + ", " + peer + "}}", "corp lab.corp"},
		"narrower entry":   {"zone: {" + corp + ", lab.corp.example: {" + peer + "}}", "lab.corp"},
		"may query":        {peer + "\nzone: {corp.example: {query-allow: [" + outside + "]}}", labels},
		"hidden primary":   {peer + "\n" + `zone: {"*": {query-allow: [], ` + peer + "}, " + corp + "}", "shop"},
		"all private":      {peer + "\n" + `zone: {"*": {query-allow: [], transfer: {}}, ` + corp + "}", ""},
		"public over IPv4": {peer + "\n" + `zone: {"*": {` + private + "}, shop.example: {query-allow: [0.0.0.0/0]}}", "shop"},
		"one public zone":  {peer + "\n" + `zone: {"*": {` + private + "}, shop.example: {" + everyone + "}}", "shop"},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, "catalog: {produce: catalog.test}\n"+c.config+"\n", zones, "shop.example.", "corp.example.", "lab.corp.example.")
			s.requireTransfers("at the start", provider, labels, c.want)
			for label := range strings.FieldsSeq(labels) {
				want := strings.Contains(" "+c.want+" ", " "+label+" ")
				ixfr := provider.exchange(t, s.Addr(), new(dns.Msg).SetIxfr(label+".example.", 0, "ns.", "mail.")).String()
				if strings.Contains(ixfr, "NOERROR") != want {
					t.Errorf("the IXFR of %s is\n%s\nwant records: %t", label, ixfr, want)
				}
				catalog := s.ask(provider, "catalog.test.", dns.TypeAXFR)
				if strings.HasPrefix(c.config, peer) && strings.Contains(catalog, "\t"+label+".example.") != want {
					t.Errorf("the catalog is\n%s\nwant %s in it: %t", catalog, label, want)
				}
			}
		})
	}
}

// A hold must neither send out a private zone, nor take a zone from a provider.
func TestHeldChangeKeepsPeers(t *testing.T) {
	t.Parallel()
	const top, labels = "transfer: {allow: [\"key:all.\"]}\n", "shop corp"
	const own, star = "corp.example: {" + private + "}", `"*": {` + private + `, transfer: {allow: ["key:all."]}}`
	const partner = `corp.example: {transfer: {allow: ["key:red."]}}`
	const corp, hidden, hiddenWithCorp = "zone: {" + own + "}\n", "zone: {" + star + "}\n", "zone: {" + star + ", " + own + "}\n"
	zones := map[string]string{"shop.example.": head, "corp.example.": head}
	for name, c := range map[string]struct{ before, after, want, confirmed string }{
		"mistyped entry":         {corp, strings.Replace(corp, "corp", "crop", 1), "shop", labels},
		"hidden, mistyped entry": {hiddenWithCorp, strings.Replace(hiddenWithCorp, "corp.example", "corp", 1), "shop", labels},
		"hidden, new entry":      {hidden, hiddenWithCorp, labels, "shop"},
		"hidden, own peers":      {hidden, strings.Replace(hiddenWithCorp, own, partner, 1), labels, "shop"},
		"hidden, dropped peers":  {strings.Replace(hiddenWithCorp, own, partner, 1), hidden, "shop", labels},
		"hidden, dropped entry":  {hiddenWithCorp, hidden, "shop", labels},
		"hidden, other list":     {strings.Replace(hiddenWithCorp, own, "corp.example: {query-allow: [10.0.0.0/8]}", 1), hidden, "shop", labels},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, top+c.before, zones, "shop.example.", "corp.example.")
			s.reloadHeld(top + c.after)
			s.requireTransfers("after the reload", provider, labels, c.want)
			s.restart(top+c.after, "shop.example.", "corp.example.")
			s.requireTransfers("after a restart", provider, labels, c.want)
			s.geodns("reload", "--force")
			s.eventually("the provider gets ["+c.confirmed+"]", func() bool { return s.transfers(provider, labels) == c.confirmed })
		})
	}
}

// Each act sent a private zone to a peer, or to everyone, without a confirmation.
func TestActsThatOpenNothing(t *testing.T) {
	t.Parallel()
	const top, corp = "transfer: {allow: [\"key:all.\"]}\n", "corp.example: {" + private + "}"
	awaitCorp := func(s *server) {
		s.eventually("the office gets the zone", func() bool { return strings.Contains(s.ask(office, "corp.example.", dns.TypeNS), "NOERROR") })
	}
	const hidden = top + `zone: {"*": {` + private + `, transfer: {allow: ["key:all."]}}`
	t.Run("last public zone goes", func(t *testing.T) {
		const closed = top + `zone: {"*": {` + private + ", transfer: {}}"
		s := start(t, closed+", shop.example: {"+everyone+"}}\nwatch: off\n", map[string]string{"shop.example.": head, "corp.example.": head}, "corp.example.")
		if err := os.Remove(s.path("zones/shop.example.zone")); err != nil {
			t.Fatal(err)
		}
		s.reloadHeld(closed + "}\nwatch: off\n")
		s.geodns("reload", "--force")
		s.requireTransfers("after the removal", provider, "corp", "")
	})
	t.Run("new zone with a mistyped entry on a hidden primary", func(t *testing.T) {
		s := start(t, hidden+"}\nwatch: off\n", map[string]string{"shop.example.": head}, "shop.example.")
		s.write("zones/corp.example.zone", head)
		shows(t, "the reload", s.reloadHeld(hidden+", corp: {"+private+"}}\nwatch: off\n"), "the private entry corp. matches no zone")
		s.requireTransfers("during the hold", provider, "shop corp", "shop")
	})
	t.Run("copy loses its entry on a hidden primary", func(t *testing.T) {
		source := start(t, top, map[string]string{"corp.example.": head})
		copies := fmt.Sprintf("}\nsecondary: [{zone: corp.example, primaries: [%q], key: all.}]\n", source.Addr())
		s := start(t, hidden+", "+corp+copies, map[string]string{"shop.example.": head}, "shop.example.")
		awaitCorp(s)
		shows(t, "the reload", s.reloadHeld(hidden+copies), "sends a private zone to the secondary key:all.")
		s.requireTransfers("during the hold", provider, "shop corp", "shop")
		s.restart(hidden+copies, "shop.example.")
		awaitCorp(s)
		s.requireTransfers("after a restart", provider, "shop corp", "shop")
		s.geodns("reload", "--force")
		s.requireTransfers("after the confirmation", provider, "shop corp", "shop corp")
	})
	t.Run("rollback on a hidden primary", func(t *testing.T) {
		s := start(t, hidden+", "+corp+"}\nwatch: off\n", map[string]string{"corp.example.": head + "payroll A 10.0.0.1\n"}, "corp.example.")
		s.write("zones/corp.example.zone", head)
		s.configure(hidden + "}\nwatch: off\n")
		s.geodns("reload", "--force")
		s.requireTransfers("after the confirmation", provider, "corp", "corp")
		s.geodns("zone", "rollback", "corp.example", "1", "--force")
		shows(t, "the office", s.ask(office, "payroll.corp.example.", dns.TypeA), "10.0.0.1")
		s.requireTransfers("after the rollback", provider, "corp", "")
	})
	for name, entry := range map[string]string{"inherited": "", "own": ", shop.example: {" + private + `, transfer: {allow: ["key:all."]}}`} {
		t.Run("ALIAS on a hidden primary with "+name+" list", func(t *testing.T) {
			files := map[string]string{"shop.example.": head, "corp.example.": head + "payroll A 10.0.0.1\n"}
			s := start(t, hidden+", "+corp+entry+"}\nwatch: off\n", files, "shop.example.", "corp.example.")
			s.write("zones/shop.example.zone", head+"pay ALIAS payroll.corp.example.\n")
			out, _ := run(t, nil, "check", "--config", s.path("geodns.yaml"))
			shows(t, "the check", out, "leads into the private zone")
			run(t, nil, "reload", "--force", "--socket", s.path("c.sock"))
			shows(t, "the provider's copy", s.ask(provider, "shop.example.", dns.TypeAXFR), "NOERROR", "!10.0.0.1")
		})
	}
	t.Run("list for a zone with its own peers", func(t *testing.T) {
		const partner = `, corp.example: {transfer: {allow: ["key:red."]}`
		s := start(t, hidden+partner+"}}\n", map[string]string{"corp.example.": head}, "corp.example.")
		s.reconfigure(hidden + partner + ", query-allow: [127.9.0.0/24]}}\n")
		s.requireTransfers("after the reload", provider, "corp", "")
	})
	t.Run("renamed file", func(t *testing.T) {
		s := start(t, "watch: off\nzone: {"+corp+"}\n", map[string]string{"shop.example.": head, "corp.example.": head}, "corp.example.")
		if err := os.Rename(s.path("zones/corp.example.zone"), s.path("zones/people.example.zone")); err != nil {
			t.Fatal(err)
		}
		shows(t, "the reload", s.reloadHeld("watch: off\nzone: {"+corp+"}\n"), "the private entry corp.example. matches no zone")
		shows(t, "a stranger", s.ask(stranger, "people.example.", dns.TypeNS), "!NOERROR")
	})
	t.Run("new zone below a held one on a hidden primary", func(t *testing.T) {
		s := start(t, hidden+", "+corp+"}\nwatch: off\n", map[string]string{"corp.example.": head}, "corp.example.")
		s.write("zones/lab.corp.example.zone", head)
		s.reloadHeld(hidden + "}\nwatch: off\n")
		shows(t, "the office", s.ask(office, "lab.corp.example.", dns.TypeSOA), "hostmaster.lab.")
		s.requireTransfers("during the hold", provider, "corp lab.corp", "")
	})
	t.Run("list for all is undone", func(t *testing.T) {
		s := start(t, top+"watch: off\n", map[string]string{"shop.example.": head})
		s.write("zones/corp.example.zone", head)
		s.reloadHeld(top + "watch: off\n" + `zone: {"*": {query-allow: [10.0.0.0/8], transfer: {}}, ` + corp + "}\n")
		s.reconfigure(top + "watch: off\nzone: {" + corp + "}\n")
		s.reloadHeld(top + "watch: off\nzone: {" + strings.Replace(corp, "corp", "crop", 1) + "}\n")
		s.requireTransfers("after the typo", provider, "shop corp", "shop")
	})
	t.Run("file before the reload", func(t *testing.T) {
		const wide = `zone: {"*.example": {` + private + `, transfer: {allow: ["key:all."]}}`
		s := start(t, wide+"}\n", map[string]string{"shop.example.": head}, "shop.example.")
		s.configure(wide + ", " + corp + "}\n")
		s.write("zones/corp.example.zone", head)
		s.eventually("the file is read", func() bool { return strings.Contains(s.Log(), "corp.example") })
		s.requireTransfers("before the reload", provider, "shop corp", "shop")
		s.geodns("reload")
		awaitCorp(s)
		s.requireTransfers("after the reload", provider, "shop corp", "shop")
	})
	t.Run("new zone with a mistyped entry", func(t *testing.T) {
		const settings = "watch: off\nzone: {"
		s := start(t, settings+"}\n", map[string]string{"shop.example.": head})
		s.write("zones/corp.example.zone", head)
		typo := settings + strings.Replace(corp, "corp.example", "intranet", 1) + "}\n"
		shows(t, "the reload", s.reloadHeld(typo), "intranet", "geodns zone reload corp.example. --force")
		shows(t, "after the typo", s.ask(stranger, "corp.example.", dns.TypeNS), "!NOERROR")
		s.restart(typo, "corp.example.")
		shows(t, "after a restart", s.ask(stranger, "corp.example.", dns.TypeNS), "!NOERROR")
		s.reconfigure(settings + corp + "}\n")
		awaitCorp(s)
		shows(t, "after the correction", s.ask(stranger, "corp.example.", dns.TypeNS), "REFUSED")

		s.write("zones/shoe.example.zone", head)
		s.reloadHeld(settings + corp + ", shoes.example: {" + private + "}}\n")
		s.geodns("zone", "reload", "shoe.example", "--force")
		s.geodns("reload")
		shows(t, "after a confirmation", s.ask(stranger, "shoe.example.", dns.TypeNS), "NOERROR")
	})
	t.Run("mistyped entry before the reload", func(t *testing.T) {
		s := start(t, "", map[string]string{"shop.example.": head})
		typo := "zone: {" + strings.Replace(corp, "corp.example", "corp", 1) + "}\n"
		s.configure(typo)
		s.write("zones/corp.example.zone", head)
		s.eventually("the file is read", func() bool { return strings.Contains(s.Log(), "corp.example") })
		shows(t, "before the reload", s.ask(stranger, "corp.example.", dns.TypeNS), "!NOERROR")
		s.reloadHeld(typo)
		shows(t, "after the reload", s.ask(stranger, "corp.example.", dns.TypeNS), "!NOERROR")
	})
	t.Run("typo on the first day", func(t *testing.T) {
		s := start(t, "", map[string]string{"corp.example.": head})
		s.configure("zone: {" + corp + "}\n")
		s.geodns("reload", "--force")
		s.reloadHeld("zone: {" + strings.Replace(corp, "corp", "crop", 1) + "}\n")
		shows(t, "after the typo", s.ask(stranger, "corp.example.", dns.TypeNS), "REFUSED")
		s.reconfigure("")
		shows(t, "after the revert", s.ask(stranger, "corp.example.", dns.TypeNS), "NOERROR")
	})
}

// A secondary deletes each zone that its catalog lacks.
func TestHeldOpeningEmptiesNoCatalog(t *testing.T) {
	t.Parallel()
	const top = "catalog: {produce: catalog.test}\ntransfer: {allow: [\"key:all.\"]}\n"
	const hidden = top + `zone: {"*": {` + private + `, transfer: {allow: ["key:all."]}}}` + "\n"
	s := start(t, hidden, map[string]string{"shop.example.": head}, "shop.example.")
	awaitEntry := func(when string) {
		s.eventually(when+", the catalog has the zone", func() bool { return strings.Contains(s.ask(provider, "catalog.test.", dns.TypeAXFR), "shop.example.") })
	}
	awaitEntry("at first")
	s.reloadHeld(top)
	shows(t, "during the hold", s.ask(provider, "catalog.test.", dns.TypeAXFR), "SERVFAIL")
	s.restart(top, "shop.example.")
	shows(t, "after a restart", s.ask(provider, "catalog.test.", dns.TypeAXFR), "!NOERROR")
	s.reconfigure(hidden)
	awaitEntry("after the revert")
}

// The settings do not say where a key's holders are, but the zones do.
func TestInternalSecondaryWithKeyIsNoIncident(t *testing.T) {
	t.Parallel()
	const config = `transfer: {allow: ["key:all."]}` + "\n" + `zone: {"*": {` + private + "}}\n"
	const zone = "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\n@ NS ns2\nns1 A 127.9.0.53\nns2 A "
	for address, want := range map[string]string{inside: "!secondaries-starved", "192.0.2.9": "secondaries-starved"} {
		s := start(t, config, map[string]string{"corp.example.": zone + address + "\n"}, "corp.example.")
		status, _ := run(t, nil, "status", "-o", "json", "--socket", s.path("c.sock"))
		shows(t, "with a name server at "+address+", the status", status, want)
	}
}

// A rebuilt server must come up, and an entry that a zone below it uses is no leftover.
func TestSparePrivateEntries(t *testing.T) {
	t.Parallel()
	const used = "watch: off\nzone: {corp.example: {" + private + `}, "*.later.example": {` + private + "}"
	s := start(t, used+", retired.example: {"+private+"}}\n", map[string]string{"shop.example.": head, "lab.corp.example.": head}, "lab.corp.example.")
	shows(t, "at the first start", s.ask(stranger, "shop.example.", dns.TypeNS), "NOERROR")
	s.write("zones/bakery.example.zone", head)
	shows(t, "the reload", s.reloadHeld(used+", retired.example: {"+private+"}}\n"), "retired.example", "!zone.corp.example")
	s.reconfigure(used + "}\n")
	shows(t, "without the leftover", s.ask(stranger, "bakery.example.", dns.TypeNS), "NOERROR")
}

func TestCatalogFollowsOpening(t *testing.T) {
	t.Parallel()
	const top = "catalog: {produce: catalog.test}\ntransfer: {allow: [\"key:all.\"]}\n"
	s := start(t, top+"zone: {corp.example: {"+private+"}}\n", map[string]string{"shop.example.": head, "corp.example.": head}, "corp.example.")
	consumer := start(t, fmt.Sprintf("catalog: {consume: [{zone: catalog.test, primaries: [%q], key: all.}]}\n", s.Addr()), map[string]string{"own.example.": head})
	serves := func(zone string) bool { return strings.Contains(consumer.ask(stranger, zone, dns.TypeNS), "NOERROR") }
	consumer.eventually("the public zone arrives", func() bool { return serves("shop.example.") })
	shows(t, "the consumer", consumer.geodns("zone", "status"), "!corp")

	notifying := strings.Replace(top, `."]}`, fmt.Sprintf(`."], notify: [{to: %q, key: all.}]}`, consumer.Addr()), 1)
	s.reloadHeld(notifying)
	s.geodns("zone", "reload", "corp.example", "--force")
	consumer.eventually("the opened zone arrives", func() bool { return serves("corp.example.") })
	s.reconfigure(notifying + "zone: {corp.example: {" + private + "}}\n")
	consumer.eventually("the closed zone leaves", func() bool { return !serves("corp.example.") })
}

// Regression: the catalog's new serial raced with the removal, so secondaries got other catalogs under one serial.
func TestRemovedPrivateZoneLeavesNoEntry(t *testing.T) {
	t.Parallel()
	const top, count = "risky-changes: strict\nwatch: off\ncatalog: {produce: catalog.test}\ntransfer: {allow: [\"key:all.\"]}\n", 8
	zones, entries := map[string]string{"shop.example.": head}, []string(nil)
	for i := range count {
		zones[fmt.Sprintf("corp%d.example.", i)] = head
		entries = append(entries, fmt.Sprintf("corp%d.example: {%s}", i, private))
	}
	config := func(from int) string { return top + "zone: {" + strings.Join(entries[from:], ", ") + "}\n" }
	s := start(t, config(0), zones, slices.Collect(maps.Keys(zones))...)
	for i := range count {
		if err := os.Remove(s.path(fmt.Sprintf("zones/corp%d.example.zone", i))); err != nil {
			t.Fatal(err)
		}
		s.reloadHeld(config(i + 1))
		s.geodns("zone", "reload", fmt.Sprintf("corp%d.example", i), "--force")
		shows(t, "the provider's catalog", s.ask(provider, "catalog.test.", dns.TypeAXFR), "shop.example.", "!corp")
	}
	var serials []string
	for line := range strings.Lines(s.geodns("zone", "history", "catalog.test")) {
		serials = append(serials, strings.Fields(line)[0])
	}
	if len(serials) < count || len(slices.Compact(slices.Clone(serials))) != len(serials) {
		t.Errorf("the catalog's history has the serials %v, want each once", serials)
	}
}

func TestZonesBelowPrivateZone(t *testing.T) {
	t.Parallel()
	const open = "  open.corp.example: {" + everyone + "}\n"
	const config = "zone:\n  corp.example: {" + private + "}\n  signed.corp.example: {zonemd: make}\n" + open
	children := []string{"a.lab.corp.example.", "signed.corp.example.", "x.open.corp.example."}
	zones := map[string]string{"corp.example.": head, "open.corp.example.": head}
	for _, name := range children {
		zones[name] = head
	}
	s := start(t, config, zones, append(children, "corp.example.")...)
	shows(t, "a zone with its own list", s.ask(stranger, "open.corp.example.", dns.TypeNS), "NOERROR")
	s.reloadHeld(strings.Replace(config, "  corp.", "  crop.", 1))
	s.write("zones/new.corp.example.zone", head)
	s.eventually("the new zone is served", func() bool {
		return strings.Contains(s.ask(office, "new.corp.example.", dns.TypeSOA), "hostmaster.new.")
	})
	for _, name := range append(children, "new.corp.example.") {
		shows(t, "a stranger", s.ask(stranger, name, dns.TypeSOA), "!hostmaster."+name)
		shows(t, "the office", s.ask(office, name, dns.TypeSOA), "hostmaster."+name)
	}
}

// No primary judges the copies of another server's zones, so the server holds their changes itself.
func TestChangesOfCopiesAreHeld(t *testing.T) {
	t.Parallel()
	primary := start(t, "transfer: {allow: [127.0.0.0/8]}\n", map[string]string{"shop.example.": head, "corp.example.": head})
	copies := fmt.Sprintf("risky-changes: strict\nsecondary: [{zone: shop.example, primaries: [%q]}, {zone: corp.example, primaries: [%[1]q]}]\n", primary.Addr())
	const corp = "zone: {corp.example: {" + private + "}}\n"
	for name, c := range map[string]struct{ config, message, shop, corp string }{
		"opening": {copies, "opens a private zone", "NOERROR", "NOERROR"},
		"closing": {copies + strings.Replace(corp, "corp.example", `"*.example"`, 1), "refuses the zone's clients", "REFUSED", "REFUSED"},
		"removal": {"risky-changes: strict\n", "removes the secondary zone", "REFUSED", "REFUSED"},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, copies+corp, map[string]string{"own.test.": head})
			requireUnchanged := func(when string) {
				for _, zone := range []string{"shop.example.", "corp.example."} {
					s.eventually(when+", the office gets "+zone, func() bool { return strings.Contains(s.ask(office, zone, dns.TypeNS), "NOERROR") })
				}
				shows(t, when, s.ask(stranger, "shop.example.", dns.TypeNS), "NOERROR")
				shows(t, when, s.ask(stranger, "corp.example.", dns.TypeNS), "REFUSED")
			}
			requireUnchanged("at first")
			shows(t, "the reload", s.reloadHeld(c.config), c.message, "geodns reload --force")
			requireUnchanged("after the reload")
			s.restart(c.config)
			requireUnchanged("after a restart")
			status, _ := run(t, nil, "status", "--socket", s.path("c.sock"))
			shows(t, "the status", status, "is held")
			s.geodns("reload", "--force")
			shows(t, "after the confirmation", s.ask(stranger, "shop.example.", dns.TypeNS), c.shop)
			shows(t, "after the confirmation", s.ask(stranger, "corp.example.", dns.TypeNS), c.corp)
		})
	}
}

func TestEmptyLimitAllowsNothing(t *testing.T) {
	t.Parallel()
	s := start(t, "", map[string]string{"shop.example.": head})
	for limit, want := range map[string]string{
		"names: []": "REFUSED", "names: ": "REFUSED", "types: []": "REFUSED", "acme: false": "REFUSED",
		"names: [www], types: []": "REFUSED", "names: [www], acme: false": "NOERROR", "steering: false": "NOERROR",
	} {
		s.reconfigure(`zone: {"*": {updates: [{key: red.}]}, shop.example: {updates: [{key: red., ` + limit + "}]}}\n")
		m := new(dns.Msg).SetUpdate("shop.example.")
		m.Insert([]dns.RR{&dns.A{Hdr: dns.RR_Header{Name: "www.shop.example.", Rrtype: dns.TypeA, Ttl: 60}, A: net.IPv4(192, 0, 2, 1)}})
		shows(t, limit, client{network: "tcp", from: outside, key: "red."}.exchange(t, s.Addr(), m).String(), want)
	}
}
