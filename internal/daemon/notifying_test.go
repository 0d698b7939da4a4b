package daemon

import (
	"net/netip"
	"testing"

	"geodns/internal/config"
)

// Regression: if 127.0.0.1 was the first listen address, it was used as the source address even for
// remote servers.
func TestSourceFor(t *testing.T) {
	for _, tt := range []struct {
		listen   []string
		to, want string
	}{
		{[]string{"127.0.0.1:53", "198.51.100.53:53"}, "192.0.2.53", "198.51.100.53"},
		{[]string{"127.0.0.1:53", "198.51.100.53:53"}, "127.0.0.2", "127.0.0.1"},
		{[]string{"127.0.0.1:53", "[::1]:53"}, "192.0.2.53", "invalid IP"},
		{[]string{"198.51.100.53:53", "198.51.100.54:53"}, "192.0.2.53", "198.51.100.53"},
		{[]string{"10.0.0.1:53", "198.51.100.53:53"}, "192.0.2.53", "198.51.100.53"},
		{[]string{"10.0.0.1:53", "198.51.100.53:53"}, "10.9.9.9", "10.0.0.1"},
		{[]string{"198.51.100.53:53", "10.0.0.1:53"}, "10.9.9.9", "198.51.100.53"},
		{[]string{"10.0.0.1:53"}, "192.0.2.53", "10.0.0.1"},
		{[]string{"0.0.0.0:53", "[::]:53"}, "192.0.2.53", "invalid IP"},
		{[]string{"127.0.0.1:53", "[::1]:53", "[2001:db8::53]:53"}, "2001:db8:1::1", "2001:db8::53"},
	} {
		d := &instance{startConfig: &config.Config{}}
		for _, at := range tt.listen {
			d.startConfig.Listen = append(d.startConfig.Listen, netip.MustParseAddrPort(at))
		}
		if got := d.sourceFor(netip.MustParseAddr(tt.to)).String(); got != tt.want {
			t.Errorf("%s, listening on %s, is contacted from %s, want %s", tt.to, tt.listen, got, tt.want)
		}
	}
}
