package egress

import (
	"net"
	"net/netip"
	"testing"
)

// TestRegistries checks every row of IANA's IPv4 and IPv6 special-purpose address registries, and
// neighbouring ranges.
func TestRegistries(t *testing.T) {
	g := New(nil)
	g.own = func(netip.Addr) bool { return false }
	for _, tt := range []struct {
		block, rfc string
		free       bool // may be contacted
	}{
		// iana-ipv4-special-registry
		{"0.0.0.0/8", "RFC 791 3.2", false},
		{"0.0.0.0/32", "RFC 1122 3.2.1.3", false},
		{"10.0.0.0/8", "RFC 1918", false},
		{"100.64.0.0/10", "RFC 6598", false},
		{"127.0.0.0/8", "RFC 1122 3.2.1.3", false},
		{"169.254.0.0/16", "RFC 3927", false},
		{"172.16.0.0/12", "RFC 1918", false},
		{"192.0.0.0/24", "RFC 6890 2.1", false},
		{"192.0.0.0/29", "RFC 7335", false},
		{"192.0.0.8/32", "RFC 7600", false},
		{"192.0.0.9/32", "RFC 7723", false},
		{"192.0.0.10/32", "RFC 8155", false},
		{"192.0.0.170/32", "RFC 8880", false},
		{"192.0.0.171/32", "RFC 7050 2.2", false},
		{"192.0.2.0/24", "RFC 5737", false},
		{"192.31.196.0/24", "RFC 7535", false},
		{"192.52.193.0/24", "RFC 7450", false},
		{"192.88.99.0/24", "RFC 7526", false},
		{"192.88.99.2/32", "RFC 6751", false},
		{"192.168.0.0/16", "RFC 1918", false},
		{"192.175.48.0/24", "RFC 7534", false},
		{"198.18.0.0/15", "RFC 2544", false},
		{"198.51.100.0/24", "RFC 5737", false},
		{"203.0.113.0/24", "RFC 5737", false},
		{"240.0.0.0/4", "RFC 1112 4", false},
		{"255.255.255.255/32", "RFC 919 7", false},
		// iana-ipv6-special-registry
		{"::1/128", "RFC 4291", false},
		{"::/128", "RFC 4291", false},
		{"::ffff:0:0/96", "RFC 4291", false}, // ::ffff:0.0.0.0 to ::ffff:255.255.255.255
		{"64:ff9b:1::/48", "RFC 8215", false},
		{"100::/64", "RFC 6666", false},
		{"100:0:0:1::/64", "RFC 9780", false},
		{"2001::/23", "RFC 2928", false},
		{"2001::/32", "RFC 4380", false},
		{"2001:1::1/128", "RFC 7723", false},
		{"2001:1::2/128", "RFC 8155", false},
		{"2001:1::3/128", "RFC 9665", false},
		{"2001:2::/48", "RFC 5180", false},
		{"2001:3::/32", "RFC 7450", false},
		{"2001:4:112::/48", "RFC 7535", false},
		{"2001:10::/28", "RFC 4843", false},
		{"2001:20::/28", "RFC 7343", false},
		{"2001:30::/28", "RFC 9374", false},
		{"2001:db8::/32", "RFC 3849", false},
		{"2620:4f:8000::/48", "RFC 7534", false},
		{"3fff::/20", "RFC 9637", false},
		{"5f00::/16", "RFC 9602", false},
		{"fc00::/7", "RFC 4193", false},
		{"fe80::/10", "RFC 4291", false},
		// Ranges from other registries.
		{"224.0.0.0/4", "RFC 5771", false},
		{"ff00::/8", "RFC 4291", false},
		{"fec0::/10", "RFC 3879", false},
		{"::/96", "RFC 4291 2.5.5.1", false},
		{"::ffff:0:0:0/96", "RFC 2765 2.1", false},
		{"168.63.129.16/32", "Azure", false},
		// An embedded IPv4 address is treated like the address itself.
		{"64:ff9b::/104", "RFC 6052: 0.0.0.0/8", false},
		{"64:ff9b::10.0.0.0/104", "RFC 6052: 10.0.0.0/8", false},
		{"64:ff9b::9.9.9.0/120", "RFC 6052: public", true},
		{"2002::/24", "RFC 3056: 0.0.0.0/8", false},
		{"2002:7f00::/24", "RFC 3056: 127.0.0.0/8", false},
		{"2002:909:900::/40", "RFC 3056: public", true},
		{"2a00:1450::5efe:127.0.0.0/104", "RFC 5214: 127.0.0.0/8", false},
		{"2a00:1450::200:5efe:10.0.0.0/104", "RFC 5214: 10.0.0.0/8", false},
		{"::ffff:9.9.9.0/120", "RFC 4291 2.5.5.2: public", true},
		{"::ffff:100.64.0.0/106", "RFC 4291 2.5.5.2: 100.64.0.0/10", false},
		{"::ffff:198.18.0.0/111", "RFC 4291 2.5.5.2: 198.18.0.0/15", false},
		// Public ranges.
		{"1.0.0.0/8", "public", true},
		{"9.0.0.0/8", "public", true},
		{"11.0.0.0/8", "public", true},
		{"100.128.0.0/9", "public", true},
		{"172.32.0.0/11", "public", true},
		{"192.0.3.0/24", "public", true},
		{"223.255.255.0/24", "public", true},
		{"2001:200::/23", "public", true},
		{"2400::/12", "public", true},
		{"2a00::/12", "public", true},
	} {
		p := netip.MustParsePrefix(tt.block)
		for _, a := range []netip.Addr{p.Addr(), last(p)} {
			if r := g.Check(a); (r == nil) != tt.free {
				t.Errorf("%s of %s (%s): %v, want free: %v", a, tt.block, tt.rfc, r, tt.free)
			}
		}
	}
}

// last returns the last address in a prefix.
func last(p netip.Prefix) netip.Addr {
	b := p.Addr().AsSlice()
	for i := p.Bits(); i < 8*len(b); i++ {
		b[i/8] |= 0x80 >> (i % 8)
	}
	a, _ := netip.AddrFromSlice(b)
	return a
}

func TestAllowed(t *testing.T) {
	g := New([]netip.Prefix{netip.MustParsePrefix("10.1.0.0/16"), netip.MustParsePrefix("fe80::/10"), netip.MustParsePrefix("192.0.2.1/32")})
	g.own = func(a netip.Addr) bool { return a == netip.MustParseAddr("9.9.9.9") }
	for text, want := range map[string]string{
		"10.1.2.3":               "",
		"::ffff:10.1.2.3":        "",
		"fe80::1%eth0":           "",
		"192.0.2.1":              "",
		"10.2.0.0":               "10.2.0.0 is a private address (RFC 1918)",
		"::ffff:0.0.0.0":         "0.0.0.0 is a \"this network\" address (RFC 791)",
		"64:ff9b::a01:203":       "",
		"64:ff9b::7f00:1":        "64:ff9b::7f00:1 maps to 127.0.0.1, which is a loopback address (RFC 1122)",
		"9.9.9.9":                "9.9.9.9 is an address of this machine",
		"2002:909:909::1":        "2002:909:909::1 maps to 9.9.9.9, which is an address of this machine",
		"2a00:1450:4001:80e::e":  "",
		"2002:a01:203:7f00::1:1": "",
	} {
		got := ""
		if r := g.Check(netip.MustParseAddr(text)); r != nil {
			got = r.Error()
		}
		if got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
	if r := (*Guard)(nil).Check(netip.MustParseAddr("127.0.0.1")); r != nil {
		t.Errorf("a nil Guard refused loopback (%v), want it to allow everything", r)
	}
}

// TestOwn uses loopback addresses because every machine has them.
func TestOwn(t *testing.T) {
	for text, want := range map[string]bool{"127.0.0.1": true, "127.9.9.9": true, "192.0.2.77": false, "2001:db8::7": false} {
		if got := isOwn(netip.MustParseAddr(text)); got != want {
			t.Errorf("%s is own: %v, want %v", text, got, want)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	d := net.Dialer{Control: New(nil).Control}
	if c, err := d.Dial("tcp", l.Addr().String()); err == nil {
		c.Close()
		t.Error("connecting to 127.0.0.1 succeeded, want a refusal")
	}
	if c, err := d.Dial("tcp", "[::ffff:127.0.0.1]"+l.Addr().String()[len("127.0.0.1"):]); err == nil {
		c.Close()
		t.Error("connecting to ::ffff:127.0.0.1 succeeded, want a refusal")
	}
	d.Control = New([]netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}).Control
	c, err := d.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
}

func BenchmarkJudge(b *testing.B) {
	g, a := New(nil), netip.MustParseAddr("9.9.9.9")
	for b.Loop() {
		g.Check(a)
	}
}
