package role

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/lineage"
)

// In a switchover the candidate asks, the primary stops writing, the candidate catches up and says so, and
// the primary stores and announces the next term. Only the primary ends its own term, so the two never
// write at once.

// beginHandOver stops writing if a member asks for a switchover, and reports whether it did.
func (k *RoleKeeper) beginHandOver(heard map[string]Report) bool {
	for _, name := range slices.Sorted(maps.Keys(heard)) {
		if r := heard[name]; r.Asks != 0 && r.Asks != k.refused && !r.Stopping && r.Role == k.State().Role {
			k.enterPhase(HandingOver)
			k.tell(func(own *Report) { own.HandsTo = r.Asks })
			return true
		}
	}
	return false
}

// handOver completes the switchover, or resumes writing.
func (k *RoleKeeper) handOver(ctx context.Context, heard map[string]Report) {
	s := k.State()
	request := k.ownReport().HandsTo
	inTime := func() bool { return time.Since(s.Since) < handOverFor }
	why := errors.New("the other server fell silent or gave up")
	for name, r := range heard {
		if r.Asks != request {
			continue // only one member, the candidate, has made this request
		}
		switch {
		case r.Stopping:
			why = fmt.Errorf("%s is stopping", name)
		case r.Ready && s.Auto && r.usesEtcd():
			// Every member, this one too, learns the term from etcd.
			why = k.Auto.begin(ctx, s.Role, Process{name, r.Process})
			if why == nil {
				return
			}
			// A write that fails may still apply, so this server waits while etcd answers.
			if _, etcdErr := k.Auto.register.last(); etcdErr == nil && inTime() {
				return
			}
		case r.Ready: // one of the two runs without fleet.etcd, so this server stores the next term itself
			next := lineage.Role{Term: s.Term + 1, Primary: name}
			why = k.o.Host.Save(next)
			if why == nil {
				k.enter(State{Writer: lineage.Writer{Role: next}, Phase: Following})
				return
			}
		case inTime(): // the candidate is still catching up
			return
		default:
			why = fmt.Errorf("%s did not catch up within %v", name, handOverFor)
		}
	}
	k.refused = request
	k.o.Log.Warn("switchover cancelled: this server remains the primary", "event", "switchover-cancelled", "reason", why)
	k.enterPhase(Writing)
}

// errSilent means that the primary was lost during a switchover.
var errSilent = errors.New("the primary is no longer heard")

// switchOver asks the primary for its role. It returns nil once the role has changed, to whichever server.
func (k *RoleKeeper) switchOver(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, handOverFor+HeardFor)
	defer cancel()
	from := k.State().Role
	request := NewID()
	k.tell(func(r *Report) { r.Asks = request })
	defer k.withdrawRequest()

	// why names the step at which the switchover stands, in case it gets no further.
	why := fmt.Errorf("%s did not stop writing; see geodns status there", from.Primary)
	catchingUp := false
	caughtUp := false
	for due.Sleep(ctx, stepEvery) {
		primary, heard := direct(k.learn())[from.Primary]
		stoppedWriting := primary.HandsTo == request
		switch {
		case k.State().Role != from:
			return nil
		case k.stopping():
			return errStopping
		case !heard:
			return errSilent
		case catchingUp && !stoppedWriting: // the primary has cancelled the switchover
			return why
		case !stoppedWriting: // the primary has not acted on the request yet
			continue
		case caughtUp: // the primary has yet to begin the next term
			continue
		case time.Now().Before(k.retryAt):
			continue
		}
		if !catchingUp {
			catchingUp = true
			k.enterPhase(CatchingUp)
		}
		why = k.catchUp(ctx, from.Primary)
		if why != nil {
			k.retryAt = time.Now().Add(retryAfter)
			continue
		}
		caughtUp = true
		why = fmt.Errorf("%s did not hand over; see its log", from.Primary)
		k.tell(func(r *Report) { r.Ready = true })
	}
	return why
}

// withdrawRequest stops asking for a switchover, and follows the primary again if the role has not changed.
func (k *RoleKeeper) withdrawRequest() {
	k.tell(func(r *Report) {
		r.Asks = 0
		r.Ready = false
	})
	if k.State().Phase == CatchingUp {
		k.enterPhase(Following)
	}
}

// catchUp fetches the primary's version of every zone that differs.
func (k *RoleKeeper) catchUp(ctx context.Context, primary string) error {
	a := k.ask(ctx, primary, Report{})
	if a.err != nil {
		return a.err
	}
	return k.o.Host.Take(ctx, plan(k.State(), History{Versions: k.o.Host.Versions()}, []answer{a}).take)
}
