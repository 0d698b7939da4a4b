package role

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lasting"
	"geodns/internal/dns/lineage"
)

// This file has rule 2: only the primary changes the set, and it waits for every member that etcd may have in it.

const (
	// reviewEvery is short enough to keep the connection to the standby open.
	reviewEvery = 500 * time.Millisecond
	// enlistFor limits the search for a standby while updates wait for a new set.
	enlistFor = time.Second
	// outFor is how long a member that was late cannot be the standby.
	outFor = 10 * time.Second
)

// term owns the in-sync set for as long as this process writes in one role.
type term struct {
	*Auto
	role           lineage.Role
	ctx            context.Context
	end            func()
	queued, review due.Signal
	stalled        atomic.Pointer[batch] // the last one for which an update timed out

	// These belong to keepSet.
	chosen   *standby               // the standby that the set should have, or nil
	out      map[string]time.Time   // when each member was last late
	refusals lasting.Faults[string] // by member

	mu sync.Mutex
	// open is true once updates may be answered: after etcd has this term's own set, or with force.
	open       bool
	awaited    []*standby
	aloneSince time.Time
	next       *batch
}

// standby is a member that updates wait for.
type standby struct {
	Process
	ctx     context.Context // done once they no longer do
	release func()
	late    atomic.Bool
}

func (a *Auto) newTerm(role lineage.Role, open bool) *term {
	t := &term{Auto: a, role: role, open: open, queued: due.NewSignal(), review: due.NewSignal(), out: map[string]time.Time{}}
	t.ctx, t.end = context.WithCancel(a.ctx)
	t.aloneSince = time.Now()
	return t
}

// await makes updates wait for a member.
func (t *term) await(p Process) *standby {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.IndexFunc(t.awaited, func(s *standby) bool { return s.Process == p }); i >= 0 {
		return t.awaited[i]
	}
	s := &standby{Process: p}
	s.ctx, s.release = context.WithCancel(t.ctx)
	t.awaited = append(t.awaited, s)
	return s
}

// keepSet maintains the set until the term ends.
func (t *term) keepSet() {
	for t.ctx.Err() == nil {
		t.checkStandby()
		// A primary whose store fails is no witness, so it must leave the set as it is.
		if r, err := t.register.last(); err == nil && !t.resting() && t.fitness() >= Stores {
			t.improve(!t.written(r))
			t.writeSet()
		}
		r, _ := t.register.last()
		confirms := t.chosen != nil && t.written(r)
		t.k.tell(func(own *Report) { own.InSync = confirms && t.ctx.Err() == nil })
		select {
		case <-t.ctx.Done():
		case <-t.review:
		case <-due.After(reviewEvery):
		}
	}
}

// checkStandby has the catalog confirmed, and gives up on a standby that is stopping, is late or cannot store.
func (t *term) checkStandby() {
	s := t.chosen
	if s == nil {
		return
	}
	var err error
	switch report := t.k.heard()[s.Name]; {
	case report.Stopping && report.Process == s.ID: // its next process may be the standby at once
		t.k.o.Log.Info("the standby is stopping: replacing it", "event", "standby-stopping", "standby", s.Name)
		t.chosen = nil
	case s.late.Load():
		err = errors.New("it did not confirm an update in time")
	case report.Flaw == FlawStore && report.Fitness < Stores: // it can still confirm what it stored earlier
		err = errors.New("its store does not work")
	default:
		err = t.confirm(t.ctx, s.Process, nil)
	}
	if err != nil && t.ctx.Err() == nil && !errors.Is(err, errStore) {
		t.k.o.Log.Warn("the standby is late: replacing it", "event", "standby-late", "standby", s.Name, "error", err)
		t.chosen = nil
		t.out[s.Name] = time.Now()
	}
}

// improve chooses a standby if there is none, or replaces one at this site by one at another site. hurry is true if
// updates are waiting for the new set, which limits the search.
func (t *term) improve(hurry bool) {
	heard := direct(t.k.heard())
	best, found := t.bestStandby(heard)
	if !found {
		return
	}
	if t.chosen != nil {
		gainsSite := t.isRemote(best) && !t.isRemote(t.chosen.Name)
		if !gainsSite {
			return
		}
	}
	ctx := t.ctx
	if hurry {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, enlistFor)
		defer cancel()
	}
	err := t.enlist(ctx, Process{best, heard[best].Process})
	if err != nil && ctx.Err() != nil {
		return // running out of time is not the member's fault
	}
	if err != nil {
		t.out[best] = time.Now()
	}
	switch t.refusals.Update(best, lasting.KindOf(err)) {
	case lasting.Began:
		t.k.o.Log.Warn("a member cannot become the standby", "event", "standby-refused", "member", best, "error", err)
	case lasting.Ended:
		t.k.o.Log.Info("a member can be the standby again", "event", "standby-recovered", "member", best)
	}
}

// bestStandby returns the member to try first, among those that stay, can store and have not been late recently.
func (t *term) bestStandby(heard map[string]Report) (name string, found bool) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(heard)), func(name string) bool {
		return heard[name].Stopping || heard[name].Fitness < Stores || time.Since(t.out[name]) < outFor
	})
	if len(names) == 0 {
		return "", false
	}
	return slices.MaxFunc(names, func(a, b string) int {
		return cmp.Or(
			// A member that is heard in an earlier term may be receiving nothing.
			count(heard[a].Role == t.role)-count(heard[b].Role == t.role),
			count(t.isRemote(a))-count(t.isRemote(b)),
			int(heard[a].Fitness-heard[b].Fitness),
		)
	}), true
}

// isRemote reports whether a member is at another site than this server.
func (t *term) isRemote(name string) bool { return t.replica.Site(name) != t.replica.Site(t.k.o.Name) }

// count returns 1 for true, so that conditions can be compared.
func count(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (t *term) zones() []string { return slices.Collect(maps.Keys(t.k.o.Host.Versions())) }

// enlist chooses a member once it has every acknowledged update.
func (t *term) enlist(ctx context.Context, p Process) error {
	if err := t.confirm(ctx, p, t.zones()); err != nil { // it catches up before updates have to wait for it
		return err
	}
	s := t.await(p)
	s.late.Store(false)
	if err := t.confirm(ctx, p, t.zones()); err != nil {
		return err
	}
	t.chosen = s
	return nil
}

// set returns the set that etcd should have.
func (t *term) set() []Process {
	if t.chosen == nil {
		return []Process{t.self()}
	}
	return []Process{t.self(), t.chosen.Process}
}

// written reports whether etcd has the set, and updates wait for no other member.
func (t *term) written(r Reading) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	awaitsOnlySet := len(t.awaited) == len(t.set())-1 // the set includes this server
	return t.open && awaitsOnlySet && t.leads(r, t.role) && slices.Equal(r.Set, t.set())
}

// writeSet asks etcd for the set. Only its reply releases a member: after a read, an earlier write could still apply.
func (t *term) writeSet() {
	r, _ := t.register.last()
	replaced := r.Role.Compare(t.role) > 0
	// No member could take over from a set that has only a stopped primary.
	strands := t.chosen == nil && t.k.stopping()
	if t.written(r) || replaced || strands {
		return
	}
	var err error
	if !t.open {
		// This term's first set replaces the former one, whose members may have the only other copies. So all zones
		// must be in this server's store first.
		_, err = t.stored(t.zones())
	}
	if err == nil {
		next := Record{Role: t.role, Leader: t.id, Set: t.set(), Takeovers: r.Takeovers}
		if t.leads(r, t.role) { // otherwise the term was forced, and may lack any earlier update
			next.Kept = r.Kept
		}
		err = t.register.write(t.ctx, r, next)
	}
	t.unwritten.Store(&err)
	if err != nil {
		return
	}
	t.k.o.Log.Info("the in-sync set has changed", "event", "in-sync-set-changed", "set", namesOf(t.set()), "term", t.role.Term)

	t.mu.Lock()
	defer t.mu.Unlock()
	t.releaseFormerStandbys()
	t.open = true
	if hadStandby := len(r.Set) > 1; hadStandby { // aloneSince is read only while the new set has none
		t.aloneSince = time.Now()
	}
	t.queued.Wake()
}

// releaseFormerStandbys lets updates stop waiting for all members but the chosen one. t.mu is held.
func (t *term) releaseFormerStandbys() {
	t.awaited = slices.DeleteFunc(t.awaited, func(s *standby) bool {
		if s == t.chosen {
			return false
		}
		s.release()
		return true
	})
}

func namesOf(set []Process) []string {
	names := []string{}
	for _, p := range set {
		names = append(names, p.Name)
	}
	return names
}
