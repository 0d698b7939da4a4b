package role

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/lineage"
)

// This file decides who takes over, and has rule 3: a new term is first written to etcd, and then needs a witness.

const (
	// yieldFor is how long a candidate waits for a better one.
	yieldFor = 2 * time.Second
	// stuckAfter is how long a new primary may fail to get the newest copies.
	stuckAfter = 15 * time.Second
	// TakeoversKept is how long a takeover stays in the record.
	TakeoversKept = time.Hour
)

// step reports whether this server is a candidate, and begins a term if it is its turn.
func (a *Auto) step(ctx context.Context) {
	s, heard := a.k.State(), a.k.heard()
	due := !time.Now().Before(a.retryAt)
	if due {
		a.noteSaved(s.Role)
	}
	if primary, ok := heard[s.Primary]; ok && primary.Role == s.Role && primary.Process == 0 {
		a.unguarded.Store(&s.Role)
	}
	own, named := Report{Fitness: a.fitness()}, s.Primary == a.k.o.Name
	r, err := a.basis(s.Role, direct(heard))
	// The primary is the last resort, or a zone whose keys no server has would stop all changes after a restart.
	own.Candidate = err == nil && s.Term != 0 && !a.resting() && (own.Fitness >= Complete || named)
	a.k.tell(func(r *Report) { r.Fitness, r.Candidate = own.Fitness, own.Candidate })

	leading := a.leads(r, s.Role) || a.k.unchecked || a.term.Load() != nil
	restarted := named && own.Fitness >= Complete
	if leading || !own.Candidate || r.Lease != 0 && !restarted {
		a.vacantSince = time.Time{}
		return
	}
	a.vacantSince = cmp.Or(a.vacantSince, time.Now())
	if !due || !restarted && a.hearsBetter(r, own, heard) && (time.Since(a.vacantSince) < yieldFor || own.Fitness < Complete) {
		return
	}
	if !named {
		r.Takeovers = append(recent(r.Takeovers), time.Now().Unix())
	}
	if a.propose(ctx, r, a.self()) != nil {
		a.retryAt = time.Now().Add(retryAfter)
	} else if !named {
		a.k.o.Log.Warn("the primary's lease has ended: taking over", "event", "takeover-started", "was", s.Primary, "term", s.Term+1)
	}
}

func (a *Auto) fitness() Fitness {
	if a.saved.Load() == nil {
		return 0
	}
	return a.replica.Fitness()
}

func recent(times []int64) []int64 {
	return slices.DeleteFunc(slices.Clone(times), func(at int64) bool { return time.Since(time.Unix(at, 0)) > TakeoversKept })
}

// hearsBetter reports whether another candidate should go first. So does a primary that still works, or has
// just restarted.
func (a *Auto) hearsBetter(r Reading, own Report, heard map[string]Report) bool {
	inSet := func(p Process) int { return count(slices.Contains(r.Set, p)) }
	for name, other := range heard {
		order := cmp.Or(count(other.Process == r.Leader), int(other.Fitness-own.Fitness),
			inSet(Process{name, other.Process})-inSet(a.self()), cmp.Compare(a.k.o.Name, name))
		if other.Candidate && order > 0 || name == r.Primary && other.Phase == Starting {
			return true
		}
	}
	return false
}

// awaitedError names the members of the set that a new term must hear from.
type awaitedError []string

func (e awaitedError) Error() string {
	return "waiting for " + strings.Join(e, ", ") + ", which may have the only copy of acknowledged updates"
}

// basis returns the record that the term after role would continue, and why this server cannot begin that term.
func (a *Auto) basis(role lineage.Role, heard map[string]Report) (Reading, error) {
	r, err := a.register.last()
	switch unguarded := a.unguarded.Load(); {
	case err != nil:
		return r, err
	case a.fitness() < Stores:
		return r, errStore
	case r.Role.Compare(role) > 0:
		return r, ErrOutdated
	case role.Term == 0:
		r.Set = []Process{a.self()}
	case unguarded != nil && *unguarded == role:
		return r, fmt.Errorf("%s has run without fleet.etcd, so it may have the only copy of acknowledged updates", role.Primary)
	case r.Role == role:
	case role.Primary != a.k.o.Name: // rule 5
		return r, fmt.Errorf("etcd does not have term %d, so it is unknown which servers have all acknowledged updates", role.Term)
	default: // as when fleet.etcd is added: whatever the set was, all members together include it
		r.Record, r.Lease = Record{Role: role, Set: []Process{{Name: a.k.o.Name}}}, 0
		for _, name := range a.k.o.Host.Others() {
			r.Set = append(r.Set, Process{Name: name})
		}
	}
	able := map[string]uint64{}
	for name, report := range heard {
		if report.Process == 0 || report.Fitness >= Stores {
			able[name] = report.Process
		}
	}
	return r, a.witnessed(r.Set, able)
}

// witnessed returns nil if this process and some others, given with their IDs, have all acknowledged updates.
// That takes a member of the set that has not restarted, or else all of them, since one store may be lost.
func (a *Auto) witnessed(set []Process, others map[string]uint64) error {
	var missing awaitedError
	for _, p := range set {
		switch id, ok := others[p.Name]; {
		case p == a.self(), id == p.ID && id != 0:
			return nil
		case !ok && p.Name != a.k.o.Name:
			missing = append(missing, p.Name)
		}
	}
	if missing != nil {
		return missing
	}
	return nil
}

// propose writes the next term to etcd, with the set unchanged. The members learn it from there.
func (a *Auto) propose(ctx context.Context, from Reading, leader Process) error {
	err := a.register.write(ctx, from, Record{lineage.Role{Term: from.Term + 1, Primary: leader.Name}, leader.ID, from.Set, from.Takeovers})
	a.unwritten.Store(&err)
	return err
}

// begin writes the term after role for a command.
func (a *Auto) begin(ctx context.Context, role lineage.Role, leader Process) error {
	r, err := a.basis(role, direct(a.k.heard()))
	if err != nil {
		return err
	}
	return a.propose(ctx, r, leader)
}

// vet adds what fleet.etcd changes about a promotion.
func (a *Auto) vet(p *Promotion) {
	heard := direct(a.k.heard())
	if p.Kind == None || p.Kind == Switchover && heard[p.From.Primary].Process == 0 {
		return
	}
	p.To.Term = p.From.Term + 1
	if _, err := a.basis(p.From, heard); err != nil {
		p.Refused = err.Error() + "; going ahead can lose updates"
	}
}

// establish is Keeper.establish for a term that is in etcd.
func (a *Auto) establish(ctx context.Context, heard map[string]Report) {
	k, s := a.k, a.k.State()
	r, _ := a.register.last()
	if !a.leads(r, s.Role) || a.storedRole() != s.Role || k.tooEarly(heard) {
		return
	}
	if answers, err := a.survey(ctx, r.Set, heard); err != nil {
		k.postpone(err)
	} else {
		k.carryOut(ctx, plan(s, k.o.Host.History(), answers))
	}
	if v := k.View(); v.Obstacle != nil && time.Since(v.Since) > stuckAfter {
		a.giveUp(v.Obstacle)
	}
}

// survey returns the lists of the members that have stored the role, or an error if those may lack an
// acknowledged update.
func (a *Auto) survey(ctx context.Context, set []Process, heard map[string]Report) ([]answer, error) {
	var answers []answer
	var failures error
	listed := map[string]uint64{}
	for _, one := range survey(ctx, heard, a.testify) {
		if failures = errors.Join(failures, one.err); one.err == nil {
			answers, listed[one.member] = append(answers, one), one.report.Process
		}
	}
	if err := a.witnessed(set, listed); err != nil {
		return nil, errors.Join(err, failures)
	}
	return answers, nil
}

// testify asks a member for its versions between two confirmations, which prove that one process stored the role
// and then made the list. A member without fleet.etcd confirms nothing to any primary, so it needs no such proof.
func (a *Auto) testify(ctx context.Context, name string, report Report) answer {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	fenced := func() error {
		if report.Process == 0 {
			return nil
		}
		return a.insist(ctx, askTimeout, name, Request{Process: report.Process, Role: a.k.State().Role})
	}
	if err := fenced(); err != nil {
		return answer{member: name, err: err}
	}
	list := a.k.ask(ctx, name, report)
	list.err = cmp.Or(list.err, fenced())
	return list
}
