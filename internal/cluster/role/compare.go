package role

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"geodns/internal/dns/lineage"
)

// answer is a member's response to a request for its versions.
type answer struct {
	member   string
	report   Report // at the time of the request
	versions Versions
	err      error
}

func (k *RoleKeeper) ask(ctx context.Context, member string, r Report) answer {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	versions, err := k.o.Host.VersionsOf(ctx, member)
	if err != nil {
		err = fmt.Errorf("cannot ask %s for its versions: %w", member, err)
	}
	return answer{member, r, versions, err}
}

// survey asks the heard members for their versions. The answers are sorted by member.
func survey(ctx context.Context, heard map[string]Report, ask func(context.Context, string, Report) answer) []answer {
	names := slices.Sorted(maps.Keys(heard))
	list := make([]answer, len(names))
	var all sync.WaitGroup
	for i, name := range names {
		all.Go(func() { list[i] = ask(ctx, name, heard[name]) })
	}
	all.Wait()
	return list
}

// unanswered returns the members that could not be asked.
func unanswered(answers []answer) (names []string) {
	for _, a := range answers {
		if a.err != nil {
			names = append(names, a.member)
		}
	}
	return names
}

// news returns a member's versions, once for each process and run that it reports, and again after a silence. The
// list has one answer if ok is true. It asks in the background, so that a dead connection cannot delay learn.
func (k *RoleKeeper) news(ctx context.Context, heard map[string]Report) (answers []answer, ok bool) {
	sameRun := func(a, b Report) bool { return a.Boot == b.Boot && a.Writer == b.Writer }
	// A silent member has the zero Report, so its comparison is dropped too.
	maps.DeleteFunc(k.compared, func(name string, then Report) bool { return !sameRun(heard[name], then) })
	for name, r := range heard {
		_, compared := k.compared[name]
		if compared || k.asking[name] || time.Now().Before(k.retryAt) {
			continue
		}
		k.asking[name] = true
		k.requests.Go(func() {
			select {
			case k.answers <- k.ask(ctx, name, r):
			case <-ctx.Done():
			}
		})
	}

	var a answer
	select {
	case a = <-k.answers:
	default:
		return nil, false
	}
	delete(k.asking, a.member)
	if a.err != nil {
		k.retryAt = time.Now().Add(retryAfter)
		return nil, false
	}
	if !sameRun(heard[a.member], a.report) { // the answer is outdated, and the next call asks again
		return nil, false
	}
	k.compared[a.member] = a.report
	return []answer{a}, true
}

// follow has the zones transferred that differ from the primary's. A copy from an earlier term is replaced
// whatever its serial. One from this term that is ahead stays, because the primary is about to take it.
func (k *RoleKeeper) follow(ctx context.Context, heard map[string]Report) {
	s := k.State()
	maps.DeleteFunc(heard, func(name string, r Report) bool {
		writingPrimary := name == s.Primary && r.Role == s.Role && r.Phase == Writing
		return !writingPrimary
	})
	theirs, ok := k.news(ctx, heard)
	if !ok {
		return
	}
	own := k.o.Host.Versions()
	for _, c := range plan(s, History{Versions: own}, theirs).take {
		relation, _ := lineage.Relate(own[c.Zone], c.Version)
		ignoreSerial := relation != lineage.Behind && own[c.Zone].Role != s.Role
		k.o.Host.Refresh(c.Zone, ignoreSerial)
	}
}

// watchMembers stops writing if a member turns out to have versions that this server has forgotten or lost.
func (k *RoleKeeper) watchMembers(ctx context.Context, heard map[string]Report) {
	theirs, ok := k.news(ctx, heard)
	if !ok {
		return
	}
	own := k.o.Host.History()
	if d := plan(k.State(), own, theirs); d.raise || slices.ContainsFunc(d.take, own.isLost) {
		k.logAhead()
		k.promoted = false
		k.forced = false
		k.enterPhase(Gathering)
	}
}

func (k *RoleKeeper) logAhead() {
	k.o.Log.Warn("a member has versions that this primary lacks, as after a lost, damaged or restored store: taking the newest copies",
		"event", "member-ahead")
}

// tooEarly reports whether a new primary should wait before it compares versions.
func (k *RoleKeeper) tooEarly(heard map[string]Report) bool {
	mayHearMore := len(heard) < len(k.o.Host.Others()) && time.Since(k.started) < HeardFor
	return mayHearMore || time.Now().Before(k.retryAt)
}

// awaitsFence reports whether a new primary should wait for one of the members to adopt its role. Until then, that
// member may still receive versions from the former primary.
func (k *RoleKeeper) awaitsFence(members map[string]Report) bool {
	s := k.State()
	for _, r := range members {
		if r.Role != s.Role {
			return time.Since(s.Since) < HeardFor
		}
	}
	return false
}

// establish lets the primary write, once it has the newest versions of the members that it hears.
func (k *RoleKeeper) establish(ctx context.Context, heard map[string]Report) {
	s := k.State()
	mayWriteAlone := k.promoted || len(k.o.Host.Others()) == 0
	if k.needsWitness(s) {
		k.Auto.establish(ctx, heard)
		return
	}
	if k.tooEarly(heard) || k.awaitsFence(heard) {
		return
	}
	if len(heard) == 0 && !mayWriteAlone { // another member may have been promoted meanwhile
		return
	}
	answers := survey(ctx, heard, k.ask)
	skipped := unanswered(answers)
	d := plan(s, k.o.Host.History(), answers)
	noneAnswered := len(skipped) == len(answers)
	switch {
	case d.wait != nil && !k.forced: // a new term needs every member's answer
		k.postpone(d.wait)
	case noneAnswered && !mayWriteAlone: // as above, another member may have been promoted
		k.postpone(answers[0].err)
	default:
		k.skipped = skipped
		k.carryOut(ctx, d)
	}
}

// needsWitness reports whether a new term must be written to etcd, and take its versions from a witness (rule 3).
func (k *RoleKeeper) needsWitness(s State) bool { return s.Auto && !k.unchecked }

// carryOut takes the newest copies, and begins to write.
func (k *RoleKeeper) carryOut(ctx context.Context, d decision) {
	s := k.State()
	if s.Phase == Starting && (d.raise || len(d.take) > 0) {
		k.logAhead()
		k.enterPhase(Gathering)
	}
	// Asking and fetching take time, in which another server may be promoted. So the role is checked after each.
	k.learn()
	if k.State().Role != s.Role {
		return
	}
	if d.raise { // the next term is stored first, so that a crash cannot leave two histories in this one
		s.Term++
		if k.raise(ctx, s.Role) != nil {
			return
		}
		if k.needsWitness(s) { // the next step asks the members again, in the new term
			return
		}
	}
	if err := k.o.Host.Take(ctx, d.take); err != nil {
		k.postpone(err)
		return
	}
	k.taken = d.take
	k.learn()
	if k.State().Role == s.Role && ctx.Err() == nil {
		k.enterPhase(Writing)
	}
}

// raise stores a role that names this server, and begins to gather.
func (k *RoleKeeper) raise(ctx context.Context, r lineage.Role) error {
	s := k.State()
	if k.needsWitness(s) {
		defer k.learn() // adopts the role from etcd
		err := k.Auto.begin(ctx, s.Role, k.Auto.self())
		k.postpone(err)
		return err
	}
	if err := k.o.Host.Save(r); err != nil {
		err = fmt.Errorf("cannot store the term: %w", err)
		k.postpone(err)
		return err
	}
	if s.Phase != Starting { // a starting primary keeps its zones and its run
		s = State{Phase: Gathering}
	}
	s.Role = r
	k.enter(s)
	return nil
}

// postpone notes why the primary cannot write yet.
func (k *RoleKeeper) postpone(why error) {
	k.retryAt = time.Now().Add(retryAfter)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.obstacle = why
}
