package transfer

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlots(8, nil)
		expect := func(from string, want int) {
			t.Helper()
			got := 0
			for got <= want && s.take(netip.MustParseAddr(from)) {
				got++
			}
			if got != want {
				t.Errorf("%s got %d slots, want %d", from, got, want)
			}
		}
		expect("2001:db8::1", 6)
		expect("2001:db8::2", 0)
		expect("::ffff:192.0.2.1", 1)
		expect("::ffff:192.0.2.2", 1)
		expect("192.0.2.3", 0)
		time.AfterFunc(slotWait/2, func() { s.release(netip.MustParseAddr("192.0.2.1")) })
		expect("192.0.2.3", 1)
		if len(s.held) != 3 {
			t.Errorf("clients with slots: %v", s.held)
		}
	})
}
