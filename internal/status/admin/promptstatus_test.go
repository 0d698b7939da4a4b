package admin

import (
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
)

func TestPromptStatusOutlastsAHungRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		zones := make(chan int, 1)
		sides := 0
		p := promptStatus{
			readAll: func() control.Status { return control.Status{Zones: <-zones} },
			refresh: func(s *control.Status) { s.Nodes.SidesAll = sides },
		}
		expect := func(when string, wantZones int, wantStalled bool) {
			t.Helper()
			sides++
			if s := p.readStatus(); s.Zones != wantZones || s.Nodes.SidesAll != sides || p.isStalled() != wantStalled {
				t.Errorf("%s: got %d zones, %d sides and stalled=%t, want %d, %d and %t",
					when, s.Zones, s.Nodes.SidesAll, p.isStalled(), wantZones, sides, wantStalled)
			}
		}
		time.AfterFunc(2*statusPatience, func() { zones <- 1 })
		expect("after a slow first read", 1, false)
		expect("when the disk hangs", 1, false)
		time.Sleep(statusStallsAfter)
		expect("a minute later", 1, true)
		zones <- 2
		synctest.Wait()
		zones <- 3
		expect("after the repair", 3, false)
	})
}
