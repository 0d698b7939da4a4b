package member

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/internal/service/keymgr"
)

// Regression: a member that had just joined caused a warning while its keys were on their way.
func TestKeysGetTimeToArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s signers
		r := &control.Role{Primary: "ns1", Servers: []control.RoleServer{{Name: "ns1", Keys: control.KeysAll}, {Name: "ns2"}}}
		for i, step := range []struct {
			after  time.Duration
			lacks  bool
			warned bool
		}{
			{0, true, false},
			{5 * time.Second, true, false},
			{10 * time.Second, true, true},
			{time.Second, false, false},
			{time.Hour, true, false},
		} {
			time.Sleep(step.after)
			r.Servers[1].Keys = map[bool]string{true: control.KeysSome, false: control.KeysAll}[step.lacks]
			s.noteLacking(map[string]keyReport{"ns1": {}, "ns2": {Lacks: step.lacks}})
			got := s.problems(r)
			if warned := len(got) == 1 && strings.Contains(got[0].Text, "not reached ns2"); warned != step.warned {
				t.Errorf("step %d: got %v, want a warning about ns2: %t", i, got, step.warned)
			}
		}
	})
}

func TestStopWaitsForKeyCopies(t *testing.T) {
	for _, takes := range []time.Duration{0, time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			sg := &signers{Keys: new(keymgr.KeyKeeper), own: keyReport{Sends: takes > 0}}
			defer time.AfterFunc(takes, func() { sg.editReport(func(r *keyReport) { r.Sends = false }) }).Stop()
			begin := time.Now()
			sg.awaitCopies(t.Context())
			if got, want := time.Since(begin), min(takes, lastKeysWithin); got < want || got > want+keysEvery {
				t.Errorf("with copies that take %v, the stop waits %v, want about %v", takes, got, want)
			}
		})
	}
}
