package access

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/dns/zonefile"
	"geodns/internal/zonestore"
)

// startCopying starts a primary of shop.example and corp.example, and a server that has both copies. In its config,
// PRIMARY stands for the list of primaries.
func startCopying(t *testing.T, config string) (primary, s *server) {
	t.Helper()
	const produces = "transfer: {allow: [\"key:all.\"]}\ncatalog: {produce: catalog.test}\n"
	primary = start(t, produces, map[string]string{"shop.example.": head, "corp.example.": head})
	s = start(t, withPrimary(config, primary), map[string]string{"own.test.": head})
	for _, zone := range []string{"shop.example.", "corp.example."} {
		s.eventually(zone+" is transferred", func() bool { return strings.Contains(s.ask(office, zone, dns.TypeNS), "NOERROR") })
	}
	return primary, s
}

func withPrimary(config string, primary *server) string {
	return strings.ReplaceAll(config, "PRIMARY", fmt.Sprintf("[{at: %q, key: all.}]", primary.Addr()))
}

func (s *server) status() string {
	s.t.Helper()
	out, _ := run(s.t, nil, "status", "--socket", s.path("c.sock"))
	return strings.Join(strings.Fields(out), " ")
}

const (
	listsCopies = "secondary: [{zone: shop.example, primaries: PRIMARY}, {zone: corp.example, primaries: PRIMARY}]\n" +
		"zone: {corp.example: {" + private + "}}\n"
	consumesCatalog = "catalog: {consume: [{zone: catalog.test, primaries: PRIMARY}]}\n"
)

func TestStartHoldsRemovedSecondaries(t *testing.T) {
	t.Parallel()
	primary, s := startCopying(t, listsCopies)
	for _, when := range []string{"after a start", "after a second start"} {
		s.restart("")
		shows(t, when, s.ask(stranger, "shop.example.", dns.TypeNS), "NOERROR")
		shows(t, when+", the office", s.ask(office, "corp.example.", dns.TypeNS), "NOERROR")
		shows(t, when+", a stranger", s.ask(stranger, "corp.example.", dns.TypeNS), "REFUSED")
		shows(t, when, s.status(), "is held", "removes the secondary zone", "geodns reload --force")
	}

	primary.write("zones/shop.example.zone", head+"new A 192.0.2.77\n")
	primary.geodns("reload")
	s.geodns("zone", "retransfer", "shop.example")
	s.eventually("the copy is refreshed", func() bool { return strings.Contains(s.ask(stranger, "new.shop.example.", dns.TypeA), "192.0.2.77") })

	s.geodns("reload", "--force")
	shows(t, "after the confirmation", s.ask(office, "shop.example.", dns.TypeNS), "REFUSED")
	s.restart("")
	shows(t, "after the next start", s.ask(office, "shop.example.", dns.TypeNS), "REFUSED")
	shows(t, "after the next start", s.status(), "!is held")
}

// A crash just after the first transfer leaves a copy without its timers, which name the primary.
func TestStartHoldsCopyOfUnknownPrimary(t *testing.T) {
	t.Parallel()
	primary, s := startCopying(t, listsCopies)
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	forgetPrimary(t, s.path("geodns.db"), "shop.example.")
	s.boot("")
	shows(t, "after a start", s.ask(stranger, "shop.example.", dns.TypeNS), "NOERROR")
	s.eventually("the status explains the failed refresh", func() bool { return strings.Contains(s.status(), "its primary is unknown") })

	s.reconfigure(withPrimary(listsCopies, primary))
	s.eventually("the warnings end", func() bool { return !strings.Contains(s.status(), "shop.example") })
}

func forgetPrimary(t *testing.T, file, zone string) {
	t.Helper()
	store, err := zonestore.Open(file, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	timers, _, err := store.Timers(zonefile.Apex(zone))
	if err != nil {
		t.Fatal(err)
	}
	timers.Primary, timers.Key = "", ""
	if err := store.PutTimers(zonefile.Apex(zone), timers); err != nil {
		t.Fatal(err)
	}
}

func TestStartHoldsNoInnocentRemoval(t *testing.T) {
	t.Parallel()
	const both = "secondary: [{zone: shop.example, primaries: PRIMARY}]\n" + consumesCatalog
	for name, c := range map[string]struct{ before, after, file, want string }{
		"only warnings":     {before: listsCopies, after: "risky-changes: warn\n", want: "REFUSED"},
		"a catalog is gone": {before: consumesCatalog, want: "REFUSED"},
		"a catalog has it":  {before: both, after: consumesCatalog, want: "NOERROR"},
		"a file has it":     {before: both, file: head, want: "NOERROR"},
	} {
		t.Run(name, func(t *testing.T) {
			primary, s := startCopying(t, c.before)
			if c.file != "" {
				s.write("zones/shop.example.zone", c.file)
			}
			s.restart(withPrimary(c.after, primary))
			shows(t, "after a start", s.ask(office, "shop.example.", dns.TypeNS), c.want)
			shows(t, "after a start", s.status(), "!is held")

			s.restart(withPrimary(strings.TrimPrefix(c.after, "risky-changes: warn\n"), primary))
			shows(t, "after a second start", s.ask(office, "shop.example.", dns.TypeNS), c.want)
			shows(t, "after a second start", s.status(), "!is held")
		})
	}
}
