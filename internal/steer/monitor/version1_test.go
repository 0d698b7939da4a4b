package monitor

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
)

// This file tests where checks of version 1 are judged differently.

var firstWebCheck = strings.Replace(webCheck, "v=check2", "v=check1", 1)

func TestVersion1OnlyReportsAFlakyNode(t *testing.T) {
	for tags, avoided := range map[string]bool{"": false, "; flaky=out": true} {
		synctest.Test(t, func(t *testing.T) {
			var failing atomic.Bool
			b := run(t, nil, halfFailing(&failing))
			slot := b.m.Bind(program(t, firstWebCheck+tags, addr(1)), nil)[0]
			b.serve()
			failing.Store(true)
			synctest.Sleep(20 * time.Second)
			b.wantFlaky(slot, true, avoided, "after ten failures")
		})
	}
}

func TestVersion1HasNoVoteOnLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		b.m.EnableVoting(false)
		x := b.m.Target(b.m.Bind(program(t, firstWebCheck, addr(1)), nil)[0])
		if got, want := b.m.Roster(), []health.TargetID{x.ID, health.IdentifyTarget(x.Addr, x.Check+" accepting?")}; !slices.Equal(got, want) {
			t.Errorf("roster %v, want %v", got, want)
		}
	})
}
