package drill

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"geodns/internal/base/due"
)

// A member whose outage ends early stops all others, because the member that has started the drill may be lost.

const (
	// anyFleetDrill is the ID in a stop from a member that takes no part, as after a restart. No drill has this ID, so
	// release 1.5.0 ignores it, and gets the stop from another member.
	anyFleetDrill = math.MaxUint64
	// stopWithin is how long a member tries to reach the others.
	stopWithin = 5 * time.Second
)

// StopEverywhere is like Stop, but also ends a drill of the fleet that goes on without this server.
func (r *Runner) StopEverywhere(ctx context.Context, why string) (State, bool) {
	own, on := r.Stop(why)
	if on && !own.Over {
		return own, true // the drill passes its end on
	}
	if theirs := r.stopOthers(ctx, anyFleetDrill, ending{why: why}); theirs != nil {
		return *theirs, true
	}
	return own, on
}

// stopOthers ends a drill on the other members, and returns its state, or nil if none has reported it.
func (r *Runner) stopOthers(ctx context.Context, fleetID uint64, end ending) *State {
	if r.Members == nil {
		return nil
	}
	self, others, err := r.Members.ListMembers()
	if err != nil {
		return nil // they take no commands
	}
	ctx, cancel := context.WithTimeout(ctx, stopWithin)
	defer cancel()
	order := memberOrder{ID: fleetID, Stop: end.asRecall(self).why, Harm: end.harm}
	states := make([]*State, len(others))
	var sending sync.WaitGroup
	for i, name := range others {
		sending.Go(func() { states[i] = r.deliverStop(ctx, name, order) })
	}
	sending.Wait()
	return cmp.Or(states...)
}

// deliverStop repeats a stop until the member replies, or ctx is done.
func (r *Runner) deliverStop(ctx context.Context, member string, stop memberOrder) *State {
	for again := true; again; again = due.Sleep(ctx, stopEvery) {
		if result, err := r.sendOrder(ctx, member, stop); err == nil {
			return result.Stopped
		}
	}
	return nil
}

// endOutage ends this server's outage in a drill of the fleet, but not its wait for the recovery. It returns the
// drill's state, or nil if there is no such outage.
func (r *Runner) endOutage(fleetID uint64, end ending) *State {
	r.mu.Lock()
	defer r.mu.Unlock()
	d := r.current
	if d == nil || d.state.Over || !d.order.isPartOf(fleetID) {
		return nil
	}
	if len(d.recall) == 0 { // stops are repeated, and only the first is read
		d.recall <- end
	}
	return new(d.state)
}

func (o *Order) isPartOf(fleetID uint64) bool {
	return o.fleetID != 0 && (fleetID == o.fleetID || fleetID == anyFleetDrill)
}

// asRecall returns a member's ending as the other members report it.
func (e ending) asRecall(member string) ending {
	if !e.recalled {
		e.why = "on " + member + ", " + e.why
	}
	e.early = true
	e.recalled = true
	return e
}
