package access

import (
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// These are keys of a zone's entry.
const (
	toProvider = `transfer: {allow: ["key:all."]}`
	toPartner  = `transfer: {allow: ["key:red."]}`
	toBoth     = `transfer: {allow: ["key:all.", "key:red."]}`
	allOfIPv4  = "query-allow: [0.0.0.0/0]"
)

var partner = client{network: "tcp", from: outside, key: "red."}

// hiddenConfig returns the settings of a hidden primary, with an entry for shop.example if there are keys for it.
func hiddenConfig(peers string, shop ...string) string {
	entries := `"*": {` + private + ", " + peers + "}"
	if len(shop) > 0 {
		entries += ", shop.example: {" + strings.Join(shop, ", ") + "}"
	}
	return "watch: off\ncatalog: {produce: catalog.test}\n" + peers + "\nzone: {" + entries + "}\n"
}

func shopConfig(keys string) string { return "watch: off\nzone: {shop.example: {" + keys + "}}\n" }

func startShop(t *testing.T, config string) *server {
	t.Helper()
	return start(t, config, map[string]string{"shop.example.": head}, "shop.example.")
}

// describeAudience says which outsiders get shop.example.
func (s *server) describeAudience() string {
	s.t.Helper()
	var got []string
	if strings.Contains(s.ask(stranger, "shop.example.", dns.TypeNS), "NOERROR") {
		return "stranger"
	}
	if s.transfers(provider, "shop") != "" {
		got = append(got, "provider")
	}
	if s.transfers(partner, "shop") != "" {
		got = append(got, "partner")
	}
	return strings.Join(got, " ")
}

func (s *server) requireAudience(when, want string) {
	s.t.Helper()
	if got := s.describeAudience(); got != want {
		s.t.Errorf("%s, the zone goes to [%s], want [%s]", when, got, want)
	}
}

// An entry that lists a secondary of "*" again must not lose it by a slip, and the hold must not serve another secondary.
func TestRepeatedPeerKeepsZone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ before, after, confirmed string }{
		"transfer is deleted":  {hiddenConfig(toProvider, private, toProvider), hiddenConfig(toProvider, private), ""},
		"transfer is replaced": {hiddenConfig(toProvider, toProvider), hiddenConfig(toProvider, toPartner), "partner"},
		"one of two":           {hiddenConfig(toBoth, private, toProvider), hiddenConfig(toBoth, private), ""},
		"another is added":     {hiddenConfig(toProvider, private, toProvider), hiddenConfig(toBoth, private), ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := startShop(t, c.before)
			shows(t, "the reload", s.reloadHeld(c.after), "takes the zone from the secondary key:all.", "!key:red.", "!query-allow")
			held := strings.TrimSpace("provider " + c.confirmed) // an entry's own peers need no confirmation
			s.requireAudience("after the reload", held)
			s.restart(c.after, "shop.example.")
			s.requireAudience("after a restart", held)
			shows(t, "the catalog", s.ask(provider, "catalog.test.", dns.TypeAXFR), "shop.example.")
			status, _ := run(t, nil, "status", "--socket", s.path("c.sock"))
			shows(t, "the status", status, "still goes to the same secondaries", "!query-allow")
			s.geodns("reload", "--force")
			s.requireAudience("after the confirmation", c.confirmed)
		})
	}
}

func TestChangesOfPeersThatNeverWait(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ before, after, want string }{
		"a second secondary": {hiddenConfig(toProvider, private, toProvider), hiddenConfig(toBoth, private, toProvider), "provider"},
		"one is retired":     {hiddenConfig(toBoth, private, toProvider), hiddenConfig(toPartner, private), ""},
		"it is listed":       {hiddenConfig(toProvider, private), hiddenConfig(toProvider, private, toProvider), "provider"},
		"the entry goes":     {hiddenConfig(toProvider, private, toProvider), hiddenConfig(toProvider), "provider"},
		"no wider entry":     {shopConfig(private + ", " + toProvider), shopConfig(private), ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := startShop(t, c.before)
			s.reconfigure(c.after)
			s.requireAudience("after the reload", c.want)
			shows(t, "the status", s.geodns("status"), "!keeps")
		})
	}
}

func TestHeldOpeningKeepsRepeatedPeersCatalog(t *testing.T) {
	t.Parallel()
	s := startShop(t, hiddenConfig(toProvider, private, toProvider))
	s.reloadHeld(hiddenConfig(toProvider, everyone))
	shows(t, "during the hold", s.ask(provider, "catalog.test.", dns.TypeAXFR), "SERVFAIL")
}

// After a closing, only the audience that the zone has just lost returns without a confirmation.
func TestRevertOfClosing(t *testing.T) {
	t.Parallel()
	hidden, withList := hiddenConfig(toProvider), hiddenConfig(toProvider, private)
	for name, c := range map[string]struct{ open, closed, wider, want string }{
		"own list":       {hidden, withList, hiddenConfig(toProvider, allOfIPv4), "provider"},
		"own peers":      {hidden, hiddenConfig(toProvider, "transfer: {}"), hiddenConfig(toProvider, everyone), "provider"},
		"mistyped entry": {hidden, withList, strings.Replace(withList, "shop.", "shpo.", 1), "provider"},
		"IPv4":           {shopConfig(allOfIPv4), shopConfig(private), shopConfig(everyone), "stranger"},
		"IPv4, hidden":   {hiddenConfig(toProvider, allOfIPv4), hidden, hiddenConfig(toProvider, everyone), "stranger"},
	} {
		t.Run(name, func(t *testing.T) {
			s := startShop(t, c.open)
			s.reloadHeld(c.closed)
			s.geodns("reload", "--force")
			s.restart(c.closed, "shop.example.")
			s.reloadHeld(c.wider)
			s.requireAudience("during the hold", "")
			s.reconfigure(c.open)
			s.requireAudience("after the revert", c.want)
		})
	}
}

// The records from the time of the closing are private, and only an accepted file replaces them.
func TestRevertWithRefusedFileSendsNothing(t *testing.T) {
	t.Parallel()
	s := startShop(t, hiddenConfig(toProvider))
	s.reloadHeld(hiddenConfig(toProvider, private))
	s.geodns("reload", "--force")
	s.write("zones/shop.example.zone", head+"www A no-address\n")
	s.reloadHeld(hiddenConfig(toProvider))
	s.requireAudience("while the file is refused", "")
	s.write("zones/shop.example.zone", head)
	s.geodns("reload")
	s.requireAudience("after the correction", "provider")
}

func TestRevertOfCopysClosing(t *testing.T) {
	t.Parallel()
	source := start(t, toProvider+"\n", map[string]string{"shop.example.": head})
	copies := `secondary: [{zone: shop.example, primaries: ["` + source.Addr() + `"], key: all.}]` + "\n"
	s := start(t, hiddenConfig(toProvider)+copies, map[string]string{"own.test.": head}, "own.test.")
	s.eventually("the provider gets the copy", func() bool { return s.describeAudience() == "provider" })
	s.reloadHeld(hiddenConfig(toProvider, private) + copies)
	s.geodns("reload", "--force")
	s.reloadHeld(hiddenConfig(toProvider, everyone) + copies)
	s.requireAudience("during the hold", "")
	s.reconfigure(hiddenConfig(toProvider) + copies)
	s.requireAudience("after the revert", "provider")
}

func TestZoneThatWasPrivateClosesAtOnce(t *testing.T) {
	t.Parallel()
	s := startShop(t, shopConfig(private))
	s.reloadHeld(shopConfig(allOfIPv4))
	s.geodns("reload", "--force")
	s.reconfigure(shopConfig(private))
	s.requireAudience("after the revert", "")
}
