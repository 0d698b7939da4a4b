package config

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"

	"geodns/internal/base/lists"
	"geodns/internal/base/localaddr"
)

const (
	dual1 = `{name: ns1, address: [192.0.2.53, "2001:db8:1::53"], site: fra}`
	dual2 = `{name: ns2, address: ["2001:db8:2::53", 198.51.100.53], site: dub}`
	only4 = `{name: ns2, address: 198.51.100.53, site: dub}`
	only6 = `{name: ns3, address: "2001:db8:3::53", site: iad}`
)

// absent returns a machine that lacks the addresses that are keys of inside, and has all others.
func absent(inside map[string]string) func(netip.Addr) localaddr.Location {
	return func(a netip.Addr) localaddr.Location {
		text, lacks := inside[a.String()]
		return localaddr.Location{Absent: lacks, Inside: lists.Map(strings.Fields(text), netip.MustParseAddr)}
	}
}

func joined(t *testing.T, entries, more string) *Config {
	t.Helper()
	c, err := listed(t, entries, more)
	if err == nil {
		err = c.Join("ns1")
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestMembersShareAFamily(t *testing.T) {
	for entries, want := range map[string]string{
		dual1 + ", " + only4:                "192.0.2.53:7946 [198.51.100.53:7946]",
		dual1 + ", " + dual2:                "192.0.2.53:7946 [198.51.100.53:7946]",
		dual2 + ", " + dual1:                "[2001:db8:1::53]:7946 [[2001:db8:2::53]:7946]",
		dual1 + ", " + dual2 + ", " + only6: "[2001:db8:1::53]:7946 [[2001:db8:2::53]:7946 [2001:db8:3::53]:7946]",
	} {
		c := joined(t, entries, "")
		if got := fmt.Sprint(c.Fleet.Listen, " ", c.Fleet.Join); got != want || len(c.Listen) != 2 {
			t.Errorf("%s: the fleet uses %s, and ns1 listens on %v; want %s, and both addresses", entries, got, c.Listen, want)
		}
	}
}

func TestPlace(t *testing.T) {
	const anycast = `listen: ["203.0.113.1:53", "%s:53"]`
	nat := map[string]string{"192.0.2.53": "10.1.0.5"}
	for _, tt := range []struct {
		name, entry, more string
		inside            map[string]string
		// want has the listen addresses, those awaited, the fleet's two addresses, and the sources for a member and for others.
		want string
	}{
		{
			"on an interface", entry1, "", nil,
			"[192.0.2.53:53] [] 192.0.2.53:7946 192.0.2.53:7946 192.0.2.53 192.0.2.53",
		},
		{
			"NAT", entry1, "",
			map[string]string{"192.0.2.53": "10.1.0.5 10.9.0.2"},
			"[192.0.2.53:53 10.1.0.5:53 10.9.0.2:53] [192.0.2.53:53] 0.0.0.0:7946 192.0.2.53:7946 10.1.0.5 10.1.0.5",
		},
		{
			"no network yet", entry1, "",
			map[string]string{"192.0.2.53": ""},
			"[192.0.2.53:53] [] 192.0.2.53:7946 192.0.2.53:7946 192.0.2.53 192.0.2.53",
		},
		{
			"NAT, and no IPv6 yet", dual1, "",
			map[string]string{"192.0.2.53": "10.1.0.5", "2001:db8:1::53": ""},
			"[192.0.2.53:53 [2001:db8:1::53]:53 10.1.0.5:53] [192.0.2.53:53 [2001:db8:1::53]:53] 0.0.0.0:7946 192.0.2.53:7946 10.1.0.5 10.1.0.5",
		},
		{
			"only the family that the members do not use", dual1, "",
			map[string]string{"192.0.2.53": ""},
			"[192.0.2.53:53 [2001:db8:1::53]:53] [192.0.2.53:53] 192.0.2.53:7946 192.0.2.53:7946 invalid IP invalid IP",
		},
		{
			"NAT, and votes through a tunnel", `{name: ns1, address: 192.0.2.53, site: fra, fleet: 10.7.0.1}`, "", nat,
			"[192.0.2.53:53 10.1.0.5:53] [192.0.2.53:53] 10.7.0.1:7946 10.7.0.1:7946 10.1.0.5 10.1.0.5",
		},
		{
			"anycast first", entry1, fmt.Sprintf(anycast, "192.0.2.53"), nil,
			"[203.0.113.1:53 192.0.2.53:53] [] 192.0.2.53:7946 192.0.2.53:7946 192.0.2.53 203.0.113.1",
		},
		{
			"anycast first, and NAT", entry1, fmt.Sprintf(anycast, "10.1.0.5"), nat,
			"[203.0.113.1:53 10.1.0.5:53] [] 0.0.0.0:7946 192.0.2.53:7946 10.1.0.5 203.0.113.1",
		},
	} {
		c := joined(t, tt.entry+", "+only4, tt.more)
		c.Place(nil, absent(tt.inside))
		f, to := &c.Fleet, netip.MustParseAddr("198.51.100.53")
		got := fmt.Sprint(c.Listen, f.Awaited, f.Listen, f.Address(), c.ListenSources(true).For(to), c.ListenSources(false).For(to))
		if got != tt.want {
			t.Errorf("%s:\ngot  %s\nwant %s", tt.name, got, tt.want)
		}

		// The machine's addresses change, and then the server is reloaded.
		next := joined(t, tt.entry+", "+only4, tt.more)
		next.Place(f.Placement, absent(map[string]string{"192.0.2.53": "10.2.0.6"}))
		if fmt.Sprint(next.Listen, next.Fleet.Listen) != fmt.Sprint(c.Listen, f.Listen) {
			t.Errorf("%s: a reload has %v and %v, want the running server's addresses", tt.name, next.Listen, next.Fleet.Listen)
		}
	}
}

func TestRelocated(t *testing.T) {
	const public = "192.0.2.53"
	c := joined(t, entry1+", "+only4, "")
	c.Place(nil, absent(map[string]string{public: "10.1.0.5"}))
	for _, step := range []struct {
		what  string
		lacks map[string]string
		want  string // the listen addresses and the source for members, or "" if the server goes on
	}{
		{"nothing", map[string]string{public: "10.1.0.5"}, ""},
		{"the route is lost", map[string]string{public: ""}, ""},
		{"a tunnel gets the route", map[string]string{public: "10.8.0.2"}, "[192.0.2.53:53 10.1.0.5:53 10.8.0.2:53] 10.1.0.5"},
		{"a second address", map[string]string{public: "10.1.0.5 10.1.0.6", "10.8.0.2": ""}, "[192.0.2.53:53 10.1.0.5:53 10.1.0.6:53] 10.1.0.5"},
		{"the address arrives", map[string]string{"10.1.0.6": ""}, "[192.0.2.53:53 10.1.0.5:53] 192.0.2.53"},
		{"it stays", nil, ""},
		{"it leaves", map[string]string{public: "10.1.0.5"}, "[192.0.2.53:53 10.1.0.5:53] 10.1.0.5"},
		{"a new lease", map[string]string{public: "10.1.0.9", "10.1.0.5": ""}, "[192.0.2.53:53 10.1.0.9:53] 10.1.0.9"},
	} {
		got := ""
		if next := c.Relocated(absent(step.lacks)); next != nil {
			c = next
			got = fmt.Sprint(c.Listen, c.ListenSources(true).For(netip.MustParseAddr("198.51.100.53")))
		}
		if got != step.want || !c.Fleet.Listen.Addr().IsUnspecified() {
			t.Errorf("%s: got %q with the fleet at %s, want %q with the fleet on all addresses", step.what, got, c.Fleet.Listen, step.want)
		}
	}
}

func TestNameFile(t *testing.T) {
	c, err := listed(t, "{name: first, address: 192.0.2.53, site: a}, {name: second, address: 198.51.100.53, site: b}", "")
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{"second\n": "second", "\ufeff Second\r\n": "second", "": "", "third\n": ""} {
		if err := os.WriteFile(c.NameFile(), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if m, err := c.OwnEntry(""); (err == nil) != (want != "") || (err == nil && m.Name != want) {
			t.Errorf("the file %q gives %v and %v, want the entry %q", text, m, err, want)
		}
	}
}
