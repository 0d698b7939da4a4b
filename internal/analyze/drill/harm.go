package drill

import (
	"slices"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

// This file finds out when a drill keeps clients from nodes that they need.

// lookoutEvery limits the passes over all names.
const lookoutEvery = 500 * time.Millisecond

// lookout watches every name that the drilled site was serving, also those that are not sampled.
type lookout struct {
	names   []dependent
	scene   *scene
	outage  *lost
	known   map[string]bool // those names, and the bystanders that had failed before the drill
	chooser *steer.Chooser
	last    *snapshot.Snapshot
	lastAt  time.Time
}

// dependent is such a name, and what the plan has left it.
type dependent struct {
	*subject
	planned supply
}

// supply is what a name can give its clients.
type supply struct {
	report.Census
	steady, busy int // records
}

func newLookout(s *scene, outage *lost) *lookout {
	l := &lookout{scene: s, outage: outage, known: map[string]bool{}, chooser: steer.NewChooser()}
	for _, st := range s.zones {
		for _, r := range st.Before.Rules() {
			for _, t := range r.TypeList() {
				if x := newSubject(st, r, t); x.usesSite() {
					l.names = append(l.names, dependent{x, l.countSupply(x.After, r, t)})
					l.known[formatName(x.owner, t)] = true
				}
			}
		}
	}
	for name := range l.listNeedy(s.before.Snapshot) {
		l.known[name] = true
	}
	return l
}

// usesSite reports whether the drill takes a record from the name that could serve its clients.
func (x *subject) usesSite() bool {
	isLost := func(local uint32) bool { return x.Unreachable.Targets[local] }
	return slices.ContainsFunc(x.Before.Members(x.rule, x.typ), func(m steer.Member) bool {
		works := !m.Stray() && m.At(steer.Late) == steer.Eligible
		return works && slices.ContainsFunc(report.TargetsOf(&m), isLost)
	})
}

func (l *lookout) countSupply(in steer.Inputs, r *steer.Rule, t wire.Type) supply {
	s := supply{Census: censusOf(in, r, t, l.chooser)}
	isBusy := func(local uint32) bool { return in.Slots != nil && in.Verdicts.Has(health.Busy, in.Slots[local]) }
	for _, m := range in.Members(r, t) {
		switch standing := m.Standing(s.Stage); {
		case m.Stray(), standing == steer.StandsDrained:
		case standing <= steer.StandsUnknown:
			s.steady++
		case slices.ContainsFunc(report.TargetsOf(&m), isBusy):
			s.busy++
		}
	}
	return s
}

// findHarm returns why the drill must end now, or "".
func (l *lookout) findHarm(snap *snapshot.Snapshot, now time.Time) string {
	if snap == l.last || now.Sub(l.lastAt) < lookoutEvery {
		return ""
	}
	l.last = snap
	l.lastAt = now
	for i := range l.names {
		x := &l.names[i]
		in, r := x.findIn(snap)
		if r == nil {
			continue
		}
		left := l.countSupply(in, r, x.typ)
		if harm := left.describeShortfall(&x.planned); harm != "" {
			return formatName(x.owner, x.typ) + " " + harm
		}
	}
	for name := range l.listNeedy(snap) {
		return name + " has no live node elsewhere"
	}
	return ""
}

// describeShortfall returns how a name is worse off than planned, or "". Any loss in the plan was accepted with --force.
func (s *supply) describeShortfall(planned *supply) string {
	// The site's addresses go down one by one, so a failover that has yet to leave it is below its floor for a moment.
	stillFalling := s.Up > planned.Up
	switch {
	case s.busy > planned.busy:
		return "has an overloaded node"
	case s.LosesLastNode(&planned.Census), s.steady == 0 && planned.steady > 0:
		return "has lost its remaining nodes"
	case s.Queued && !planned.Queued:
		return "has only its backup hosts left"
	case s.Stage == steer.BelowFloor && planned.Stage == steer.Normal && !stillFalling:
		return "has too few nodes left"
	}
	return ""
}
