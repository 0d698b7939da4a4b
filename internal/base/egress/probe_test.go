package egress

import (
	"net/netip"
	"testing"
)

func TestMayProbe(t *testing.T) {
	allowed := []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16"), netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("8.8.0.0/16")}
	tests := []struct {
		addr string
		own  bool
		want bool
	}{
		{"9.9.9.9", true, true},
		{"2620:fe::fe", true, true},
		{"9.9.9.9", false, false}, // not in the zone's records
		{"8.8.8.8", false, true},  // not in the zone, but explicitly allowed
		{"10.1.2.3", true, true},
		{"10.2.2.3", true, false},
		{"127.0.0.1", true, true},
		{"::1", true, false},
		{"169.254.1.1", true, false},
		{"fe80::1", true, false},
		{"fd00::1", true, false},
		{"100.64.0.1", true, false},
		{"192.0.2.1", true, false},
		{"2001:db8::1", true, false},
		{"224.0.0.1", true, false},
		{"0.0.0.0", true, false},
		{"255.255.255.255", true, false},
	}
	for _, tt := range tests {
		if why := New(allowed).MayProbe(netip.MustParseAddr(tt.addr), tt.own); (why == "") != tt.want {
			t.Errorf("MayProbe(%s, own %t) = %q, want allowed: %t", tt.addr, tt.own, why, tt.want)
		}
	}
}

// Regression: every zone version queried the kernel for each target address, which doubled the
// update time for a zone with 5,000 nodes. Local addresses are now detected at probe time.
func TestMayProbeAsksNoKernel(t *testing.T) {
	g, a := New(nil), netip.MustParseAddr("9.9.9.9")
	if n := testing.AllocsPerRun(100, func() { g.MayProbe(a, true) }); n > 0 {
		t.Errorf("MayProbe made %v allocations, want 0", n)
	}
}
