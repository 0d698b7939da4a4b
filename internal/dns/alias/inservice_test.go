package alias

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

const steeredNames = `$TTL 30
www A 192.0.2.1
www A 192.0.2.2
www A 192.0.2.3
www._steer TXT "v=steer2; check=http"
box A 192.0.2.1
box A 192.0.2.2
box._steer TXT "v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; failover=manual; check=http"
cloud A 192.0.2.4
`

// primary gives each label a service. The others have all addresses in service.
type primary struct {
	mode     Mode
	services map[string]Service
}

func (primary) Zone(wire.Domain) (Source, bool)   { return Source{}, false }
func (primary) Answer(wire.Domain) (Answer, bool) { return Answer{}, false }
func (p primary) Services() Services              { return p }
func (p primary) Mode() Mode                      { return p.mode }

func (p primary) Service(_ *zone.Zone, owner []byte, all []netip.Addr) (Service, bool) {
	if s, ok := p.services[string(owner[1:])]; ok {
		return s, true
	}
	return Service{Addrs: all}, true
}

// hosts returns the addresses in 192.0.2.0/24 with the given last octets.
func hosts(octets string) []netip.Addr {
	return lists.Map(strings.Fields(octets), func(s string) netip.Addr { return netip.MustParseAddr("192.0.2." + s) })
}

func (p primary) publish(t *testing.T, records string, last *zone.Zone) *zone.Zone {
	t.Helper()
	z := zoneOf(t, steeredNames+records+"\n")
	next, err := z.Apply(Expand(z, last, Owners(z), p).Changes)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// expectShop compares the plain records of shop, and the addresses that geodns chooses among.
func expectShop(t *testing.T, what string, z *zone.Zone, plain, all string) {
	t.Helper()
	const shop = "\x04shop"
	got := fmt.Sprint(addresses(z, []byte(shop)), sorted(AllAddresses(z, node(z, []byte(shop), ""))))
	if want := fmt.Sprint(hosts(plain), hosts(all)); got != want {
		t.Errorf("%s: the plain records and all addresses are %s, want %s", what, got, want)
	}
}

func TestPlainRecords(t *testing.T) {
	const own = "\nshop._steer TXT \"v=steer2; check=http\""
	services := map[string]Service{"www": {Addrs: hosts("1 2")}, "box": {Addrs: hosts("1")}, "own": {Addrs: hosts("1")}, "shop": {Addrs: hosts("2 3")}}
	for _, c := range []struct {
		records              string
		mode                 Mode
		plain, all, exported string
	}{
		{"shop ALIAS www", KeepAll, "1 2 3", "1 2 3", "1 2 3"},
		{"shop ALIAS www", NarrowSteered, "1 2", "1 2 3", "1 2 3"},
		{"shop ALIAS box", NarrowSteered, "1", "1 2", "1"},
		{"shop ALIAS www" + own, NarrowSteered, "2", "1 2 3", "1 2 3"},
		{"shop ALIAS box" + own, NarrowAll, "1", "1", "1"},
		{"shop ALIAS own\nown ALIAS box\nown._steer TXT \"v=steer2; check=http\"", NarrowAll, "1", "1", "1"},
		{"shop ALIAS www\nshop ALIAS cloud", NarrowSteered, "1 2 3 4", "1 2 3 4", "1 2 3 4"},
		{"shop ALIAS www\nshop ALIAS cloud", NarrowAll, "1 2 4", "1 2 4", "1 2 4"},
	} {
		what := fmt.Sprintf("%q in mode %d", c.records, c.mode)
		z := primary{c.mode, services}.publish(t, c.records, nil)
		expectShop(t, what, z, c.plain, c.all)
		exported, err := Widened(z)
		if err != nil {
			t.Fatal(err)
		}
		expectShop(t, "the export of "+what, exported, c.exported, c.all)
	}
}

// The two policies prefer different sites, and have only the one IPv6 address in common.
func TestOwnPolicyKeepsEachFamily(t *testing.T) {
	v6 := netip.MustParseAddr("2001:db8::1")
	services := map[string]Service{"www": {Addrs: append(hosts("1"), v6)}, "shop": {Addrs: append(hosts("2"), v6)}}
	z := primary{NarrowSteered, services}.publish(t, "www AAAA 2001:db8::1\nshop ALIAS www\nshop._steer TXT \"v=steer2; check=http\"", nil)
	if got, want := fmt.Sprint(addresses(z, []byte("\x04shop"))), "[192.0.2.2 2001:db8::1]"; got != want {
		t.Errorf("the plain records are %s, want %s", got, want)
	}
}

func TestNextPlainRecords(t *testing.T) {
	for name, c := range map[string]struct {
		next Service
		want string
	}{
		"a failure":                      {Service{Addrs: hosts("1")}, "1"},
		"a failure that is in doubt":     {Service{Addrs: hosts("1"), Doubted: hosts("2 3")}, "1 2"},
		"a start":                        {Service{Addrs: hosts("1 2 3"), Provisional: true}, "1 2"},
		"a primary that may be lost too": {Service{Addrs: hosts("1"), Standbys: hosts("3"), WithStandbys: true}, "1 3"},
	} {
		last := primary{NarrowSteered, map[string]Service{"www": {Addrs: hosts("1 2")}}}.publish(t, "shop ALIAS www", nil)
		z := primary{NarrowSteered, map[string]Service{"www": c.next}}.publish(t, "shop ALIAS www", last)
		expectShop(t, name, z, c.want, "1 2 3")
	}
}

// Release 1.8 gave an ALIAS an active choice of its own, and wrote no tag joined=.
func TestStoredChoicesThatDifferMoveNobody(t *testing.T) {
	const records, shop = "shop ALIAS box", "\x04shop"
	z := primary{}.publish(t, records, nil)
	_, copies := Notes(z, []byte(shop))
	note := func() []wire.RR {
		owner := []byte(shop + "\x06_alias\x06_state" + string(z.Apex()))
		return []wire.RR{{Owner: owner, Type: wire.TypeTXT, Data: wire.AppendText(nil, copies[0].String())}}
	}
	c := &zone.Changeset{Del: note()}
	copies[0].Joined = false
	c.Add = note()
	z, err := z.Apply(c)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		what, box, shop, want string
		isJoined              bool
	}{
		{"the upgrade", "1", "2", "2", false},
		{"a failback of the target", "2", "2", "2", true},
		{"the next failback", "1", "2", "1", true},
	} {
		z = primary{NarrowSteered, map[string]Service{"box": {Addrs: hosts(step.box)}, "shop": {Addrs: hosts(step.shop)}}}.publish(t, records, z)
		expectShop(t, step.what, z, step.want, "1 2")
		if _, copies := Notes(z, []byte(shop)); copies[0].Joined != step.isJoined {
			t.Errorf("after %s, joined is %t, want %t", step.what, copies[0].Joined, step.isJoined)
		}
	}
}
