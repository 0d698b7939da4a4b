package daemon

import (
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
)

// The store is free for a moment during its server's own upgrade or restart.
func TestAwaitFreeIgnoresAMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stop = time.Minute
		began := time.Now()
		inUse := func() bool {
			restarting := time.Since(began)%(10*time.Second) < 2*time.Second
			return time.Since(began) < stop && !restarting
		}
		free := awaitFree(t.Context(), inUse)
		if took := time.Since(began); !free || took < stop || took > stop+freeFor {
			t.Errorf("awaitFree = %t after %v, want true within %v of the stop at %v", free, took, freeFor, stop)
		}
	})
}

// The new server has what the old one stored while it waited.
func TestRollingUpdate(t *testing.T) {
	t.Parallel()
	old := newStage(t, startInProcess)
	defer old.close()
	plain, seeded := old.zones["plain"], old.zones["seeded"]
	old.start()
	next := &inProcess{dir: old.dir, listen: harness.FreePort(t)}
	defer next.stop()
	err := next.startLocked(func() {
		old.switchSigning(plain, 0)
		old.truths("signing")
		old.update(seeded, 0)
		if _, err := old.control().Drain(old.ctx, control.DrainRequest{Name: "lon", Zone: seeded.name, Force: true}); err != nil {
			t.Error(err)
		}
		old.server.stop()
	})
	if err != nil {
		t.Fatal(err)
	}
	x := new(*old)
	x.at, x.server = next.listen.String(), next
	if st, err := x.control().Status(x.ctx, true); err != nil || len(st.Nodes.Drains) != 1 {
		t.Errorf("the status has the drains %+v (%v), want that of the old server", st.Nodes.Drains, err)
	}
	x.checkSignatures(plain, "the rolling update")
	x.truths("the rolling update")
	x.update(seeded, 1)
	x.compare()
	if x.problem != "" {
		t.Errorf("after the rolling update: %s\n%s", x.problem, x.server.said())
	}
}
