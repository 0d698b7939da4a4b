package overview

import (
	"testing"
	"time"
)

func TestDemandEndsByItself(t *testing.T) {
	d := demand{names: map[steeredName]asked{{owner: "\x03www"}: {minDemand, onset()}}}
	for after, want := range map[time.Duration]int{demandKept - time.Second: 1, demandKept: 0} {
		if got := len(d.wanted(onset().Add(after))); got != want {
			t.Errorf("%v after the last answer, %d names are in demand, want %d", after, got, want)
		}
	}
}
