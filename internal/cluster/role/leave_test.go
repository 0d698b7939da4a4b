package role

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"
)

// stopAll stops servers as SIGTERM does, while updates arrive. It returns the longest time that Leave took, and the
// longest time without an acknowledged update.
func (f *fleet) stopAll(servers ...*server) (took, pause time.Duration) {
	begin := time.Now()
	left := 0
	var all sync.WaitGroup
	for _, s := range servers {
		all.Go(func() {
			if k := s.running(); k != nil {
				k.Leave(context.Background())
			}
			f.locked(func() { took = time.Since(begin) })
			s.crash()
			f.locked(func() { left++ })
		})
	}
	for done := false; !done; {
		f.play(100 * time.Millisecond)
		f.locked(func() {
			done = left == len(servers)
			pause = max(pause, time.Since(f.etcd.lastAck))
		})
	}
	all.Wait()
	return took, pause
}

func (s *server) shutDown() { s.stopAll(s) }

// ignoreInvitations makes a member miss the invitation of a server that stops.
func (s *server) ignoreInvitations(from *server) {
	k := s.running()
	k.acting <- struct{}{}
	k.Auto.invitedBy = from.running().ownReport().Boot
	<-k.acting
}

// Updates must go on at once after a stop, long before the lease could end or a standby could be late.
func TestLeave(t *testing.T) {
	primary := func(f cast) []*server { return []*server{f.primary} }
	for _, tt := range []struct {
		name    string
		prepare func(cast)
		stopped func(cast) []*server
		term    uint64
		set     string
	}{
		{"the primary", func(cast) {}, primary, 2, "ns2 ns3"},
		{"the standby", func(cast) {}, func(f cast) []*server { return []*server{f.standby} }, 1, "ns1 ns3"},
		{"the third", func(cast) {}, func(f cast) []*server { return []*server{f.third} }, 1, "ns1 ns2"},
		{"the primary and the standby", func(cast) {}, func(f cast) []*server { return f.servers[:2] }, 2, "ns3"},
		{"the standby and the third", func(cast) {}, func(f cast) []*server { return f.servers[1:] }, 1, "ns1"},
		{"the standby lacks keys", func(f cast) { f.locked(func() { f.standby.noKeys = true }) }, primary, 2, "ns3 ns2"},
		{"the standby cannot write to etcd", func(f cast) { f.locked(func() { f.standby.readOnly = true }) }, primary, 2, "ns3 ns2"},
		{"the standby's checkout is stale", func(f cast) { f.locked(func() { f.standby.staleFile = true }) }, primary, 2, "ns3 ns2"},
		{"the standby ignores the invitation", func(f cast) { f.standby.ignoreInvitations(f.primary) }, primary, 2, "ns3 ns2"},
		{"the third is down", func(f cast) { f.third.shutDown() }, primary, 2, "ns2"},
	} {
		withCast(t, tt.name, 0, func(t *testing.T, f cast) {
			tt.prepare(f)
			f.play(time.Second)
			if took, pause := f.stopAll(tt.stopped(f)...); took >= LeaveFor || pause >= LateAfter {
				t.Errorf("the stop took %v, and paused updates for %v; want less than %v and %v", took, pause, LeaveFor, LateAfter)
			}
			f.play(1500 * time.Millisecond)
			f.wantWriting(tt.term, strings.Fields(tt.set)...)
			if takeovers := f.reading().Takeovers; len(takeovers) > 0 {
				t.Errorf("got the takeovers %v, want none", takeovers)
			}
			f.each(func(s *server) { f.locked(func() { s.noKeys = false }) })
			f.wantNoLoss()
		})
	}
}

// A restart must not put older files or settings in force.
func TestLeaveInvitesNoStaleMember(t *testing.T) {
	withCast(t, "both are stale", 0, func(t *testing.T, f cast) {
		f.locked(func() { f.standby.staleFile, f.third.staleFile = true, true })
		f.play(time.Second)
		f.primary.shutDown()
		f.primary.start()
		f.play(5 * time.Second)
		f.wantWriting(2, "ns1", "ns2")
		f.wantNoLoss()
	})
}

func TestLeaveTogether(t *testing.T) {
	withCast(t, "all three", 0, func(t *testing.T, f cast) {
		if took, _ := f.stopAll(f.servers...); took > time.Second/2 {
			t.Errorf("the stop took %v, want at most 500ms", took)
		}
		if r := f.reading(); r.Term != 1 || len(r.Set) != 2 {
			t.Errorf("etcd has term %d with the set %v, want term 1 with ns1 and ns2", r.Term, namesOf(r.Set))
		}
		f.wantNoLoss()
	})
}

// A primary that cannot hand over must leave its standby in the set, although it no longer reaches the standby.
func TestLeaveAllowsTakeover(t *testing.T) {
	for name, stop := range map[string]func(cast){
		"its sockets close": func(f cast) {
			f.standby.ignoreInvitations(f.primary)
			f.third.ignoreInvitations(f.primary)
			f.primary.running().Leave(context.Background())
			f.primary.isolate(true)
			f.play(4 * time.Second)
			f.primary.crash()
		},
		"it is isolated while it waits": func(f cast) {
			f.primary.isolate(true)
			f.primary.shutDown()
		},
	} {
		withCast(t, name, 0, func(_ *testing.T, f cast) {
			stop(f)
			f.play(16 * time.Second)
			f.wantWriting(2, "ns2", "ns3")
			f.wantNoLoss()
		})
	}
}

// Regression: a planned stop without a handover counted towards the warning about frequent takeovers.
func TestOnlyUnplannedTakeoversCount(t *testing.T) {
	for name, c := range map[string]struct {
		stop func(*server)
		want int
	}{"a stop": {(*server).shutDown, 0}, "a crash": {(*server).crash, 1}} {
		withCast(t, name, 0, func(t *testing.T, f cast) {
			f.locked(func() { f.standby.staleFile, f.third.staleFile = true, true })
			f.play(time.Second)
			c.stop(f.primary)
			f.play(20 * time.Second)
			f.wantWriting(2, "ns2", "ns3")
			if got := len(f.reading().Takeovers); got != c.want {
				t.Errorf("got %d takeovers, want %d", got, c.want)
			}
		})
	}
}
