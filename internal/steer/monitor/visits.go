package monitor

import (
	"context"
	"net/http"
	"slices"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// The names of CNAMEs are probed by visits. A visit is not a target: it has no verdict and lends no result, so
// a broken staging site appears in no status, alert or vote. Its results count only in cohort.compareVisits.

// calmIntervals is the number of a check's intervals in which the whole fleet visits an address once, while nothing changes.
const calmIntervals = 2

// restAfterScatter is how long a tour stays calm after a 5xx that did not last. Load or a rate limit causes such errors.
const restAfterScatter = time.Minute

// visitOutcome is the class of a visit's result.
type visitOutcome uint8

const (
	noReply visitOutcome = iota
	serverError
	otherReply
)

// visit is the probe of one CNAME's name at one target.
type visit struct {
	target *target
	host   string

	outcome       visitOutcome
	status        int
	grade         probe.Grade
	since, seenAt time.Time // when the first and the last probe with that outcome began
	triedAt       time.Time // when the last probe began
	missed        int       // the probes without a reply since seenAt
	repeats       int       // the probes that must still confirm a serverError
	urgent        bool      // it does not wait for a calm turn
}

// tour is the visits that take turns at one node.
type tour struct {
	key    string
	task   *probe.Task
	visits []*visit
	// calmAt is when the next calm turn is due. Every second one is for a www, which alone can remove the node.
	calmAt  time.Time
	wwwTurn bool
	// hurriesFrom ends a time in which only a www can be urgent: see restAfterScatter.
	hurriesFrom time.Time
	inARow      int // the probes that have followed each other without a pause
}

// tours owns the visits.
//
// Invariant: a tour is in byKey, and its task is scheduled, exactly while it has visits.
type tours struct {
	schedules schedules
	newTask   func(*tour, *target) *probe.Task
	byKey     map[string]*tour
}

// setVisits replaces the names that are visited at a target. www is the name of its zone's www.
func (ts *tours) setVisits(t *target, hosts []string, www string) {
	s := &t.standing
	if s.tour == nil {
		if len(hosts) == 0 {
			return
		}
		t.unbundle()
		s.tour = ts.openTour(t)
	}
	to := s.tour
	visits := map[string]*visit{}
	for _, host := range hosts {
		visits[host] = s.visits[host]
		if visits[host] == nil {
			visits[host] = &visit{target: t, host: host, urgent: true}
			to.visits = append(to.visits, visits[host])
		}
	}
	to.visits = slices.DeleteFunc(to.visits, func(v *visit) bool { return v.target == t && visits[v.host] == nil })
	s.visits = visits
	s.www = visits[www]
	if len(visits) == 0 {
		s.tour = nil
	}
	if len(to.visits) == 0 {
		ts.schedules.network.Remove(to.task)
		delete(ts.byKey, to.key)
	}
}

func (ts *tours) openTour(t *target) *tour {
	key := t.key.Node() + " " + t.check.Nameless()
	if ts.byKey[key] == nil {
		to := &tour{key: key}
		to.task = ts.newTask(to, t)
		ts.byKey[key] = to
		ts.schedules.network.Add(to.task)
	}
	return ts.byKey[key]
}

// findOldest returns the visit that has waited longest among those that fit, or nil. A node that is down gets no visits.
func (to *tour) findOldest(fits func(*visit) bool) (oldest *visit) {
	for _, v := range to.visits {
		older := oldest == nil || v.triedAt.Before(oldest.triedAt)
		nodeWorks := !v.target.gone && v.target.servesPages()
		if older && nodeWorks && fits(v) {
			oldest = v
		}
	}
	return oldest
}

// findUrgent returns a visit that should run now, or nil. Its probes keep their distance, so that fall= spans some time.
func (to *tour) findUrgent(now time.Time) *visit {
	isDue := func(v *visit) bool { return v.urgent && now.Sub(v.triedAt) >= to.task.Every*7/8 }
	if v := to.findOldest(func(v *visit) bool { return isDue(v) && v.isWWW() }); v != nil || now.Before(to.hurriesFrom) {
		return v
	}
	return to.findOldest(isDue)
}

func (v *visit) isWWW() bool { return v == v.target.standing.www }

// takeTurn returns the visit to run now, or nil.
func (to *tour) takeTurn(now time.Time) *visit {
	if now.Before(to.calmAt) {
		return to.findUrgent(now)
	}
	rests := now.Before(to.hurriesFrom)
	for range 2 {
		to.wwwTurn = !to.wwwTurn
		if v := to.findOldest(func(v *visit) bool { return (rests || !v.urgent) && v.isWWW() == to.wwwTurn }); v != nil {
			servers := 1 + v.target.poll.tally.Servers.Total()
			// The task runs only once in each interval, so round to the nearest run.
			to.calmAt = now.Add(time.Duration(calmIntervals*servers)*to.task.Every - to.task.Every/2)
			return v
		}
	}
	return to.findUrgent(now)
}

// noteResult records a result, and reports whether a 5xx has begun or ended.
func (v *visit) noteResult(r *probe.Result, began time.Time) (changed bool) {
	fall := v.target.check.Fall
	v.triedAt = began
	throttled := r.Status == http.StatusTooManyRequests
	outcome := otherReply
	switch {
	case throttled && began.Sub(v.seenAt) < throttledFor: // it neither shows nor refutes a fault
		v.urgent = false
		return false
	case r.Status == 0, throttled:
		outcome = noReply
	case r.Status >= http.StatusInternalServerError && !r.OK:
		outcome = serverError
	}
	if v.missed++; outcome == noReply && v.missed < fall {
		return false // one lost probe changes nothing
	}
	v.missed = 0
	if outcome != v.outcome {
		changed = outcome == serverError || v.outcome == serverError
		v.outcome = outcome
		v.since = began
		v.repeats = fall
	}
	v.repeats = max(0, v.repeats-1)
	v.urgent = outcome == serverError && v.repeats > 0
	v.seenAt = began
	v.status = r.Status
	v.grade = r.Grade
	return changed
}

// hurryRelated brings forward the visits that show whether a change concerns one name, one node or all of them.
func (to *tour) hurryRelated(v *visit) {
	for c := range v.target.standing.cohorts {
		for _, t := range c.targets {
			if same := t.standing.visits[v.host]; same != nil {
				same.urgent = true
			}
		}
	}
	// Each name that has changed too brings forward some more, so a fault of one name costs only a few probes.
	for range health.Turns {
		next := to.findOldest(func(other *visit) bool { return !other.urgent && other.outcome != v.outcome })
		if next != nil {
			next.urgent = true
		}
	}
}

// buildCheck returns the target's check with the visit's name. During a trial, that is the previous check.
// Monitor.mu must be held.
func (v *visit) buildCheck() *steertxt.Check {
	check := v.target.check
	if f := v.target.fallback; f != nil && f.check.ComparesSites() && f.check.Host == check.Host {
		check = f.check
	}
	if check.SNI == check.Host {
		check.SNI = v.host
	}
	check.Host = v.host
	return &check
}

// newTourTask returns the task of a tour, given one of its targets. A run sends nothing unless a visit is due.
func (m *Monitor) newTourTask(to *tour, t *target) *probe.Task {
	var v *visit // the runs of a task never overlap
	var check *steertxt.Check
	var host hostProbe
	name := t.key.host()
	return &probe.Task{
		Every: t.check.Every, Timeout: t.check.Timeout, Zone: t.task.Zone, Addr: t.task.Addr, YieldsTo: t.task.ProbeGroup,
		Prepare: func(ctx context.Context) {
			m.mu.Lock()
			if v = to.takeTurn(time.Now()); v != nil {
				check = v.buildCheck()
			}
			m.mu.Unlock()
			if v != nil && name != "" {
				host.resolve(ctx, m.o.Hosts, name)
			}
		},
		Probe: func(ctx context.Context) probe.Result {
			switch {
			case v == nil:
				return probe.Result{}
			case name != "":
				return host.probe(ctx, m.o.Prober, v.target.key, check)
			}
			return m.o.Probe(ctx, v.target.key, check)
		},
		Report: func(r probe.Result, began time.Time) {
			if v != nil {
				m.reportVisit(to, v, &r, began)
			}
		},
	}
}

// reportVisit receives the result of a visit.
func (m *Monitor) reportVisit(to *tour, v *visit, r *probe.Result, began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v.target.noteThrottling(r, time.Now())
	unconfirmed := v.outcome == serverError && v.repeats > 0
	if changed := v.noteResult(r, began); changed && unconfirmed {
		to.hurriesFrom = began.Add(restAfterScatter)
	} else if changed && (v.isWWW() || !began.Before(to.hurriesFrom)) {
		to.hurryRelated(v)
	}
	if to.inARow++; to.inARow < health.Turns && to.findUrgent(time.Now()) != nil {
		m.schedules.network.Soon(to.task)
	} else {
		to.inARow = 0
	}
}
