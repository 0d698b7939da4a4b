package monitor

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestAnchorsLost(t *testing.T) {
	for name, c := range map[string]struct {
		always, later []netip.Addr // what is silent
		want          bool
	}{
		"the uplink":                  {later: append([]netip.Addr{addr(1)}, anchorAddrs...), want: true},
		"only the anchors":            {later: anchorAddrs},
		"one anchor and all nodes":    {later: []netip.Addr{addr(1), anchorAddrs[0]}},
		"wrong anchors and all nodes": {always: anchorAddrs, later: []netip.Addr{addr(1)}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := run(t, nil, anchored(""), func(b *bench, _ *options) { b.silence(true, c.always...) })
			b.m.Bind(program(t, "v=check2; type=tcp; port=80; every=30s", addr(1)), nil)
			synctest.Sleep(time.Minute)
			b.silence(true, c.later...)
			for after := time.Duration(0); after < 2*time.Minute; after += 100 * time.Millisecond {
				if got := b.m.AnchorsLost(); got != c.want && (got || after > 8600*time.Millisecond) {
					t.Fatalf("%v after losing %s: AnchorsLost is %t", after, name, got)
				}
				synctest.Sleep(100 * time.Millisecond)
			}
			b.silence(false, c.later...)
			if synctest.Sleep(2 * anchorEvery); b.m.AnchorsLost() {
				t.Errorf("AnchorsLost is still true after the return of %s", name)
			}
		})
	}
}
