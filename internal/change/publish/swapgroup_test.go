package publish

import (
	"fmt"
	"runtime"
	"sync"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

// Transferred zones that wait together enter one Snapshot, and each is served when its call returns.
func TestCopiesShareASnapshot(t *testing.T) {
	const zones = 20
	s := newServer(t)
	snapshots := make([]*snapshot.Snapshot, zones)
	var calls sync.WaitGroup
	s.Programs.mu.Lock()
	for i := range zones {
		b, apex := zone.NewBuilder(), fmt.Appendf(nil, "\x03z%02d\x00", i)
		b.Add(&wire.RR{Owner: apex, Type: wire.TypeSOA, Data: make([]byte, 22)})
		b.Add(&wire.RR{Owner: apex, Type: wire.TypeNS, Data: []byte{0}})
		z, _ := b.Finish()
		calls.Go(func() {
			s.Programs.swap([]*draft{{apex: wire.Domain(apex), zone: z, mode: storeBestEffort}})
			snapshots[i] = s.live.Load()
		})
	}
	for joined := 0; joined < zones; runtime.Gosched() {
		s.Programs.groups.mu.Lock()
		if s.Programs.groups.open != nil {
			joined = len(s.Programs.groups.open.list)
		}
		s.Programs.groups.mu.Unlock()
	}
	s.Programs.mu.Unlock()
	calls.Wait()
	for i, snap := range snapshots {
		if snap.Zones.Len() != zones {
			t.Errorf("call %d returned with %d zones in the Snapshot, want %d", i, snap.Zones.Len(), zones)
		}
	}
}
