package conditions

import (
	"slices"
	"time"

	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/failoversync"
)

// A change of primary changes no drain's reach. So a primary can have drains that are health.Drain.Local. They change its own
// answers, but not what it decides for other servers: the active step of a shared failover, the addresses of an ALIAS,
// and the failback delays that they catch up with.

func (k *SnapshotKeeper) followsAnother() bool {
	return k.o.Members != nil && k.o.Members.FollowsAnother()
}

// MarkLocalDrains makes the drains that were set here Local, if this server follows another member. Call it when the role
// has changed, because a drain can be older than the fleet.
func (k *SnapshotKeeper) MarkLocalDrains() {
	k.replace(func(n *change) bool {
		marked := k.markLocal(n.local)
		if slices.Equal(marked, n.local) {
			return false
		}
		n.setDrains(marked)
		return true
	})
}

func (k *SnapshotKeeper) markLocal(own health.Drains) health.Drains {
	if !k.followsAnother() {
		return own
	}
	marked := slices.Clone(own)
	for i := range marked {
		marked[i].Local = !marked[i].Waits()
	}
	return marked
}

// withoutLocal returns a copy of b to which no Local drain applies, or b if that makes no difference.
func (n *change) withoutLocal(b *steer.LiveProgram) *steer.LiveProgram {
	if n.sharedIndex == nil || b.Drained == nil {
		return b
	}
	bits, known := n.sharedBits[b.Program]
	if !known {
		bits, _ = b.DrainedBy(n.sharedIndex)
		if n.sharedBits == nil {
			n.sharedBits = map[*steer.Program][]uint64{}
		}
		n.sharedBits[b.Program] = bits
	}
	if slices.Equal(bits, b.Drained) {
		return b
	}
	shared := *b
	shared.Drained = bits
	return &shared
}

// forDecisions returns the form of b by which a rule's active step is chosen.
func (n *change) forDecisions(b *steer.LiveProgram, r *steer.Rule) *steer.LiveProgram {
	if b.Copy || !r.Shared() {
		return b
	}
	return n.withoutLocal(b)
}

// advance is like steer.Rule.Next, but a Local drain moves no shared failover.
func (n *change) advance(r *steer.Rule, in *steer.Inputs, was *steer.RuleState) (*steer.RuleState, *steer.QueryState, time.Time) {
	deciding := *in
	deciding.LiveProgram = n.forDecisions(in.LiveProgram, r)
	state, now, again := r.Next(&deciding, was, n.now)
	if now != nil && r.Shared() {
		now.DrainedLocally = n.isDrainedLocally(in, r, int(now.Active)-1)
	}
	if deciding.LiveProgram == in.LiveProgram || now == nil || state.Serves().Held {
		return state, now, again
	}

	// Queries must stay with the active step although it is drained here, as on a server that may not move it.
	frozen := *in.LiveProgram
	frozen.Link = failoversync.Connecting
	_, own, _ := r.Next(&steer.Inputs{LiveProgram: &frozen, Verdicts: in.Verdicts, Probes: in.Probes}, state, n.now)
	if own != nil && own.Forced {
		now.Forced = true
	}
	return state, now, again
}

// isDrainedLocally reports whether a failover's step has drained records, and would have none without the Local drains.
func (n *change) isDrainedLocally(in *steer.Inputs, r *steer.Rule, step int) bool {
	shared := &steer.Inputs{LiveProgram: n.withoutLocal(in.LiveProgram), Verdicts: in.Verdicts}
	if shared.LiveProgram == in.LiveProgram {
		return false
	}
	isDrained := func(x steer.Member) bool { return x.IsInStep(step) && x.Drainer() != steer.NotDrained }
	return slices.ContainsFunc(in.AllMembers(r), isDrained) && !slices.ContainsFunc(shared.AllMembers(r), isDrained)
}

// listHiding returns the Local drains of a site or node. They hide what a command for all servers does to the others.
func (n *change) listHiding(name string) health.Drains {
	return slices.DeleteFunc(slices.Clone(n.local), func(d health.Drain) bool { return !d.Local || d.Name != name })
}

// IgnoreLocalDrains returns the state of a steered name as the other members have it. owner is relative to the apex.
func (k *SnapshotKeeper) IgnoreLocalDrains(in *steer.Inputs, owner []byte) *steer.Inputs {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.sharedIndex == nil {
		return in
	}
	b := k.begin().withoutLocal(in.LiveProgram)
	if b == in.LiveProgram {
		return in
	}
	shared := &steer.Inputs{LiveProgram: b, Verdicts: in.Verdicts}
	b.Now = b.Now.Clone(b.Now.Len())
	for r := range b.RulesAt(owner) {
		movesAlone := r.FailsOver() && !r.Shared() && r.Number < b.Now.Len()
		if movesAlone && countDrained(in, r) > countDrained(shared, r) {
			b.Now.Set(r.Number, nil) // the drain may have moved it here, so the first step that is up stands for the others' choice
		}
	}
	return shared
}

// ListTimers returns the failback delays and ramps that another server may catch up with. It omits the rules that a Local
// drain applies to, because that drain may have started them.
func (k *SnapshotKeeper) ListTimers(b *steer.LiveProgram) []steer.SavedRule {
	k.mu.Lock()
	shared := &steer.Inputs{LiveProgram: k.begin().withoutLocal(b), Verdicts: k.served.Load().Verdicts}
	k.mu.Unlock()
	if shared.LiveProgram == b {
		return b.Timers()
	}
	own := &steer.Inputs{LiveProgram: b, Verdicts: shared.Verdicts}
	shared.States = b.States.Clone(b.States.Len())
	for i := range b.States.Len() {
		if b.States.At(i) != nil && countDrained(own, b.Rule(i)) > countDrained(shared, b.Rule(i)) {
			shared.States.Set(i, nil)
		}
	}
	return shared.Timers()
}

func countDrained(in *steer.Inputs, r *steer.Rule) (count int) {
	for _, x := range in.AllMembers(r) {
		if x.At(steer.AsIfLive) == steer.Drained {
			count++
		}
	}
	return count
}
