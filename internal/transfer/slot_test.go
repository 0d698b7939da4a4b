package transfer

import (
	"testing"
	"testing/synctest"
)

func TestSlotTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := New(Options{MaxTransfers: 2})
		if got := [...]bool{e.takeSlot(), e.takeSlot(), e.takeSlot()}; got != [...]bool{true, true, false} {
			t.Errorf("three transfers for two slots: %v", got)
		}
	})
}
