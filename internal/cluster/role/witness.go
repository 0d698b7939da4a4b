package role

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"
)

// This file has the second half of rule 3: a new term takes its versions from a witness.

// stragglersFor is how long a new term waits for the other members to store its role, once it has a witness.
const stragglersFor = time.Second

// awaitedError names the members of the set that a new term must hear from.
type awaitedError []string

func (e awaitedError) Error() string {
	return "waiting for " + strings.Join(e, ", ") + ", which may have the only copy of acknowledged updates"
}

// able returns the process IDs of the members that could testify, by name.
func able(heard map[string]Report) map[string]uint64 {
	ids := map[string]uint64{}
	for name, report := range heard {
		if !report.usesEtcd() || report.Fitness >= Stores { // only members with fleet.etcd report their fitness
			ids[name] = report.Process
		}
	}
	return ids
}

// witnessed returns nil if this process and some others, given with their IDs, have all acknowledged updates.
// That takes a member of the set that has not restarted, or else all of them, since one store may be lost.
func (a *Auto) witnessed(set []Process, others map[string]uint64) error {
	var missing awaitedError
	for _, p := range set {
		id, present := others[p.Name]
		notRestarted := p == a.self() || (id != 0 && id == p.ID)
		if notRestarted {
			return nil
		}
		if !present && p.Name != a.k.o.Name {
			missing = append(missing, p.Name)
		}
	}
	if missing != nil {
		return missing
	}
	return nil
}

// survey returns the lists of the members that have stored the role, or an error if those may lack an
// acknowledged update. A member that is heard but receives nothing costs only stragglersFor.
func (a *Auto) survey(ctx context.Context, set []Process, heard map[string]Report) ([]answer, error) {
	fencing, stopFencing := context.WithCancel(ctx)
	defer stopFencing()
	// One member of the set that has not restarted is a sufficient witness, so the others then have only a short time.
	noteFenced := func(p Process) {
		if p.ID != 0 && slices.Contains(set, p) {
			time.AfterFunc(stragglersFor, stopFencing)
		}
	}
	noteFenced(a.self())
	// The first fence has the member store the role before it lists its versions. The second proves that it has not
	// restarted since, so that the list is from the same process.
	testify := func(ctx context.Context, name string, report Report) answer {
		member := Process{name, report.Process}
		if err := a.fence(fencing, member); err != nil {
			return answer{member: name, err: err}
		}
		noteFenced(member)
		list := a.k.ask(ctx, name, report)
		if list.err == nil {
			list.err = a.fence(ctx, member)
		}
		return list
	}

	var answers []answer
	var failures error
	listed := map[string]uint64{} // the process IDs of the members that have answered
	for _, one := range survey(ctx, heard, testify) {
		failures = errors.Join(failures, one.err)
		if one.err == nil {
			answers = append(answers, one)
			listed[one.member] = one.report.Process
		}
	}
	if err := a.witnessed(set, listed); err != nil {
		return nil, errors.Join(err, failures)
	}
	return answers, nil
}

// fence waits until a member has stored this server's role. A member without fleet.etcd confirms nothing to any
// primary, so it needs no fence.
func (a *Auto) fence(ctx context.Context, member Process) error {
	if member.ID == 0 {
		return nil
	}
	return a.insist(ctx, askTimeout, member.Name, Request{Process: member.ID, Role: a.k.State().Role})
}

// Loss says that acknowledged updates may be gone: a primary that had no standby came back without its store, or with
// an older one.
type Loss struct {
	Member string
	At     time.Time // when this server noticed
}

// noteOwnLoss warns if this server started with an empty store, although the set has only its former process. No other
// member can see that loss, because the lost updates never left this server.
func (a *Auto) noteOwnLoss() {
	if !a.startedEmpty || a.fitness() < Stores { // a store that cannot be opened only seems empty
		return
	}
	r, err := a.register.last()
	if err != nil {
		return
	}
	a.startedEmpty = false // only the first record that is read describes the time before the start
	wasAlone := len(r.Set) == 1 && r.Set[0].Name == a.k.o.Name
	if wasAlone && r.Set[0] != a.self() {
		a.warnOfLoss(a.k.o.Name)
	}
}

// noteLoss warns if the set's only member lacks versions that it has sent to others.
func (a *Auto) noteLoss(set []Process, own Versions, answers []answer) {
	if len(set) != 1 || set[0] == a.self() {
		return
	}
	lists := map[string]Versions{a.k.o.Name: own}
	for _, one := range answers {
		lists[one.member] = one.versions
	}
	lone := set[0].Name
	for _, list := range lists {
		for zone, v := range list {
			loneVersion, has := lists[lone][zone]
			// A missing zone may have been removed on purpose, but the catalog never is.
			removed := !has && zone != a.replica.Catalog()
			if !removed && v.Term != 0 && v.Outranks(loneVersion) {
				a.warnOfLoss(lone)
				return
			}
		}
	}
}

func (a *Auto) warnOfLoss(member string) {
	if last := a.loss.Load(); last != nil && last.At.After(a.k.State().Since) {
		return // the term makes another attempt
	}
	loss := Loss{Member: member, At: time.Now()}
	a.loss.Store(&loss)
	a.replica.StoreLoss(loss)
	a.k.o.Log.Error("a primary without a standby has lost its store: the updates that it acknowledged alone are gone",
		"event", "updates-unrecovered", "member", member, "remedy", "repeat the updates that were sent while it had no standby")
}

// RestoreLoss reports a Loss that an earlier process has found.
func (a *Auto) RestoreLoss(loss Loss) { a.loss.Store(&loss) }

// ForgetLoss removes the Loss from the Protection, once a person has dealt with it.
func (a *Auto) ForgetLoss() { a.loss.Store(nil) }
