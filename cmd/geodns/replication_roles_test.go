package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/cmd/geodns/internal/cli"
	"geodns/tests/harness"
)

// These tests cover reloads that change the source of a served zone.

// Regression: when an ordinary secondary zone was reconfigured as a catalog, its members were not
// set up until its next version.
func TestSecondaryBecomesCatalog(t *testing.T) {
	at := harness.FreePort(t)
	primary := startSiteWith(t, fmt.Sprintf("store: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1], notify: [%q]}\ncatalog: {produce: cat.example}\n%s", at, unwatched),
		[2]string{"zones/b.example.zone", plainText("b")}, [2]string{"zones/c.example.zone", plainText("c")})
	secondary := newSite(t)
	base := fmt.Sprintf("listen: [%q]\nstore: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\n", at)
	entry := fmt.Sprintf("[{zone: cat.example, primaries: [%q]}]", primary.addr())
	secondary.write("geodns.yaml", base+"secondary: "+entry+"\n")
	secondary.begin()
	await(t, "the catalog is copied", func() bool { return secondary.copied() == "cat" })
	for range 2 {
		secondary.write("geodns.yaml", base+"catalog: {consume: "+entry+"}\n")
		secondary.must("reload")
		await(t, "all members are copied", func() bool { return secondary.copied() == "a b c cat" })
		secondary.write("geodns.yaml", base+"secondary: "+entry+"\n")
		secondary.must("reload")
		await(t, "only the catalog is copied", func() bool { return secondary.copied() == "cat" })
	}
}

// Regression: without a store, a primary zone reconfigured as a secondary kept serving the file's
// data until expiry if the file had the higher serial.
func TestFileBecomesCopyWithoutStore(t *testing.T) {
	primary := startSiteWith(t, "control: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1]}\n",
		[2]string{"zones/b.example.zone", plainText("primary")})
	s := newSite(t)
	base := fmt.Sprintf("listen: [%q]\nstore: \"\"\ncontrol: run/control.sock\nhttp: \"\"\n", harness.FreePort(t))
	s.write("geodns.yaml", base)
	s.write("zones/b.example.zone", strings.Replace(plainText("file"), "hostmaster 1 ", "hostmaster 100 ", 1))
	s.begin()
	s.write("geodns.yaml", base+fmt.Sprintf("secondary: [{zone: b.example, primaries: [%q]}]\n", primary.addr()))
	s.remove("zones/b.example.zone")
	s.geodns("reload")
	await(t, "the primary's zone is served", func() bool {
		_, out, _ := s.geodns("zone", "export", "b.example")
		return strings.Contains(out, "primary")
	})
}

// Regression: a secondary added to transfer.notify was not notified until the next edit. A removed
// one was still notified and listed until a restart.
func TestNotifyChanges(t *testing.T) {
	at := harness.FreePort(t)
	base := fmt.Sprintf("store: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\n%s", unwatched)
	primary := startSiteWith(t, base+"transfer: {allow: [127.0.0.1]}\n", [2]string{"zones/a.example.zone", pairText(10, "")})
	reconfigure := func(transfer string) {
		text, err := os.ReadFile(primary.config)
		if err != nil {
			t.Fatal(err)
		}
		before, _, _ := strings.Cut(string(text), "transfer:")
		primary.write("geodns.yaml", before+"transfer: "+transfer+"\n")
		primary.must("reload")
	}
	secondary := newSite(t)
	secondary.write("geodns.yaml", fmt.Sprintf("listen: [%q]\nstore: \"\"\ncontrol: run/control.sock\nhttp: \"\"\nsecondary: [{zone: a.example, primaries: [%q]}]\n", at, primary.addr()))
	secondary.begin()
	secondary.awaitSerial("a.example", 10)
	primary.write("zones/a.example.zone", pairText(11, ""))
	primary.must("reload")
	reconfigure(fmt.Sprintf("{allow: [127.0.0.1], notify: [%q]}", at))
	secondary.awaitSerial("a.example", 11)
	reconfigure("{allow: [127.0.0.1]}")
	if told := primary.zone("a.example").Notified; len(told) > 0 {
		t.Errorf("still notified: %+v", told)
	}
}

// Regression: after a reload renamed or dropped our catalog, a stale version stayed in service.
// After a restart it was reported as a zone whose file had been removed.
func TestCatalogRenamed(t *testing.T) {
	s := startSiteWith(t, "store: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\ncatalog: {produce: cat.example}\n")
	text, err := os.ReadFile(s.config)
	if err != nil {
		t.Fatal(err)
	}
	exists := func(name string) bool { return s.ask(name, dns.TypeSOA).Rcode == dns.RcodeSuccess }
	await(t, "there is a catalog", func() bool { return exists("cat.example.") })
	s.write("geodns.yaml", strings.Replace(string(text), "cat.example", "other.example", 1))
	s.must("reload")
	await(t, "it is renamed", func() bool { return exists("other.example.") && !exists("cat.example.") })
	s.write("geodns.yaml", strings.Replace(string(text), "cat.example", `""`, 1))
	s.must("reload")
	await(t, "there is none", func() bool { return !exists("other.example.") })
	s.restart()
	if st := s.status(); len(st.Removed)+len(st.Reasons) > 0 {
		t.Errorf("after the restart, removed zones are %+v and reasons %q; want neither", st.Removed, st.Reasons)
	}
}

// Regression: a primary rebuilt without its store had lower serials than its secondaries, so they
// ignored its edits, drains and failbacks.
func TestPrimaryWithoutItsStore(t *testing.T) {
	primary, secondary := pair(t)
	primary.write("zones/a.example.zone", pairText(400, ""))
	primary.must("reload")
	secondary.awaitSerial("a.example", 400)
	if err := primary.end(); err != nil {
		t.Fatal(err)
	}
	kept, _ := filepath.Glob(filepath.Join(primary.dir, "geodns.db*"))
	for _, file := range kept {
		if err := os.RemoveAll(file); err != nil {
			t.Fatal(err)
		}
	}
	primary.write("zones/a.example.zone", pairText(20, "new A 192.0.2.2\n"))
	primary.log = &harness.Output{}
	primary.begin()
	secondary.awaitSerial("a.example", 401)
	primary.restart()
	if z := primary.zone("a.example"); z.Serial != 401 {
		t.Errorf("serial %d after a restart", z.Serial)
	}
}

// Regression: a former primary came back, raised its serials above those of its replacement, and
// overwrote newer changes with stale data.
func TestOldPrimaryReturns(t *testing.T) {
	old, promoted := pair(t)
	promoted.awaitSerial("a.example", 10)
	if err := old.end(); err != nil {
		t.Fatal(err)
	}
	promoted.write("zones/a.example.zone", pairText(10, "new A 192.0.2.2\n"))
	promoted.write("geodns.yaml", fmt.Sprintf("listen: [%q]\nstore: geodns.db\ncontrol: run/control.sock\nhttp: %q\ntransfer: {allow: [127.0.0.1]}\n", promoted.addr(), promoted.http))
	promoted.must("reload")
	promoted.awaitSerial("a.example", 11)
	old.log = &harness.Output{}
	old.begin()
	await(t, "the newer version is reported", func() bool {
		return slices.ContainsFunc(old.status().Warnings, func(w string) bool {
			return strings.Contains(w, "has a newer version of a.example. (serial 11; local serial 10)")
		})
	})
	old.awaitLog("check whether it was promoted to primary")
	if z := old.zone("a.example"); z.Serial != 10 {
		t.Errorf("the old primary has serial %d", z.Serial)
	}
}

// Regression: a primary demoted to secondary asked for its zone files to be removed, then warned
// that the files and zones were missing.
func TestFilesOfCopiesRemoved(t *testing.T) {
	primary := startSiteWith(t, "control: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1]}\n", [2]string{"zones/b.example.zone", pairText(20, "")})
	s := startSiteWith(t, "store: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\n", [2]string{"zones/b.example.zone", pairText(10, "")})
	text, err := os.ReadFile(s.config)
	if err != nil {
		t.Fatal(err)
	}
	s.write("geodns.yaml", string(text)+fmt.Sprintf("secondary: [{zone: a.example, primaries: [%q]}, {zone: b.example, primaries: [%q]}]\n", primary.addr(), primary.addr()))
	if code, out, _ := s.geodns("reload"); code != cli.ExitFailure || !strings.Contains(out, "this file is not used") {
		t.Errorf("reload with a file for a secondary zone: exit code %d, output %q; want a failure that says the file is not used", code, out)
	}
	if code, out, _ := s.geodns("check", "--config", s.config); code != 0 || !strings.Contains(out, "warning: the zone is configured as a secondary") {
		t.Errorf("check: %d %s", code, out)
	}
	s.awaitSerial("b.example", 20)
	s.remove("zones/a.example.zone", "zones/b.example.zone")
	if code, out, errs := s.geodns("reload"); code != cli.ExitOK || strings.Contains(out, "no longer served") {
		t.Errorf("reload without the files: exit code %d, output %q, %q; want success, with all zones still served", code, out, errs)
	}
	s.awaitSerial("b.example", 20)
	await(t, "all is well", func() bool { return len(s.status().Reasons) == 0 })
}

// Regression: there was no warning after upgrading from a version that notified all name servers by
// default.
func TestNobodyNotified(t *testing.T) {
	s := startSiteWith(t, "store: \"\"\ncontrol: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1]}\n",
		[2]string{"zones/b.example.zone", "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\n@ NS ns2\nns1 A 127.0.0.8\nns2 A 127.0.0.9\n"})
	s.has(`(?s).*! some name servers are not notified of changes, .*: 127\.0\.0\.9; set transfer\.notify to \["127\.0\.0\.9:53"\]\n.*`, "status")
	if _, out, _ := s.geodns("check", "--config", s.config); !strings.Contains(out, "set transfer.notify to [ns]") {
		t.Errorf("check does not suggest transfer.notify:\n%s", out)
	}
}

// Regression: only name servers with an address in a zone here were reported.
func TestOutsideNameServerNotNotified(t *testing.T) {
	s := startSiteWith(t, "store: \"\"\ncontrol: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1]}\n",
		[2]string{"zones/b.example.zone", "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\n@ NS ns.other.test.\nns1 A 127.0.0.8\n"})
	s.says("ns.other.test.; set transfer.notify to [ns]", "status", "--long")
}

// overtaken returns a primary at serial 11 and a secondary that got serial 12 from another primary.
func overtaken(t *testing.T) (primary, secondary *site) {
	t.Helper()
	return overtakenWith(t, sited, 11)
}

// overtakenWith is like overtaken, for a zone that settles at the given serial.
func overtakenWith(t *testing.T, records string, serial int) (primary, secondary *site) {
	t.Helper()
	primary, secondary = pair(t)
	primary.write("zones/a.example.zone", pairText(11, records))
	primary.must("reload")
	secondary.awaitSerial("a.example", uint32(serial))
	primary.restart() // with a new store, it would raise its serial on seeing a newer one
	between := startSiteWith(t, "control: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1]}\n", [2]string{"zones/a.example.zone", pairText(serial+1, "between A 192.0.2.2\n")})
	text, err := os.ReadFile(secondary.config)
	if err != nil {
		t.Fatal(err)
	}
	secondary.write("geodns.yaml", strings.ReplaceAll(string(text), fmt.Sprintf("[%q]", primary.addr()), fmt.Sprintf("[%q, %q]", primary.addr(), between.addr())))
	secondary.must("reload")
	secondary.must("zone", "retransfer", "a.example")
	secondary.awaitSerial("a.example", uint32(serial+1))
	if err := between.end(); err != nil {
		t.Fatal(err)
	}
	primary.restart()
	await(t, "the newer version is known", func() bool {
		return strings.Contains(fmt.Sprint(primary.status().Warnings), "has a newer version of a.example.")
	})
	return primary, secondary
}

const sited = "www A 198.51.100.1\nlon._site TXT \"v=site1; net=192.0.2.0/24\"\nwww._steer TXT \"v=steer2; check=none\"\n"

// Regression: a reinstated primary reused a serial that a secondary had received from the interim
// primary. The secondary kept the wrong content but was reported as in sync.
func TestSerialBeyondSecondary(t *testing.T) {
	primary, secondary := overtaken(t)
	for i, serial := range []int{10, 14, 14} { // the first and the last are too low
		primary.write("zones/a.example.zone", pairText(serial, fmt.Sprintf("new A 192.0.2.%d\n", i)))
		primary.must("reload")
		secondary.awaitSerial("a.example", uint32(13+i))
	}
	if _, out, _ := secondary.geodns("zone", "export", "a.example"); !strings.Contains(out, "192.0.2.2") || strings.Contains(out, "between") {
		t.Errorf("the secondary has other contents:\n%s", out)
	}
}

// Regression: a failback that no secondary would follow gave no warning.
func TestFailbackOnOldPrimary(t *testing.T) {
	primary, _ := overtakenWith(t, sited+"db A 192.0.2.5\ndb A 198.51.100.5\n"+
		"db._steer TXT \"v=steer2; policy=failover; order=lon,198.51.100.5; failback=manual; check=none\"\n", 12) // the first decision is a version too
	primary.says("not replicated", "failback", "db.a.example", "--to", "198.51.100.5")
}

// Regression: drains on a returning former primary raised its serial above the new primary's, so
// stale data overwrote newer data. Drains now propagate only after a zone file edit.
func TestDrainOnOldPrimary(t *testing.T) {
	primary, secondary := overtaken(t)
	primary.write("zones/barrier.example.zone", pairText(1, strings.ReplaceAll(sited, "lon.", "fra.")))
	primary.must("reload")
	for _, command := range []string{"drain", "undrain", "drain"} {
		primary.says("not replicated", command, "lon")
		// Commands are published in passes. Once two later ones are, the pass for this one has ended.
		for _, later := range []string{"drain", "undrain"} {
			serial := primary.zone("barrier.example").Serial
			primary.must(later, "fra")
			await(t, "the later command is published", func() bool { return primary.zone("barrier.example").Serial != serial })
		}
	}
	primary.must("reload")
	if z := primary.zone("a.example"); z.Serial != 11 {
		t.Errorf("the old primary made serial %d", z.Serial)
	}
	if !strings.Contains(primary.log.String(), "drains not replicated") {
		t.Errorf("not logged:\n%s", primary.log)
	}
	primary.write("zones/a.example.zone", pairText(11, sited+"new A 192.0.2.9\n"))
	primary.must("reload")
	await(t, "the drain is passed on", func() bool {
		_, out, _ := secondary.geodns("status")
		return secondary.zone("a.example").Serial > 12 && strings.Contains(out, "lon of a.example. is drained")
	})
}
