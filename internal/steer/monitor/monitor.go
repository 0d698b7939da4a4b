// Package monitor owns the path from probes to answers: which targets the zones need probed, the
// verdict on each, and when new verdicts are published.
//
// Invariant: a target is probed once, however many zones use it, and only if that is allowed. The
// first verdict change is published immediately; further publications are at least 20 ms apart,
// however many targets change.
//
// A target (an address and a check) has one slot while any zone uses it, or two if zones disagree
// on whether it is at the server's own site. A host name is one target too: it is looked up before
// each probe, and passes if any of its addresses does.
package monitor

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/limit"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

const (
	// quiet is the minimum interval between calls to Options.Changed.
	quiet = 20 * time.Millisecond
	// sweep is the interval between checks for expired verdicts.
	sweep = time.Second
	// joinGrace is how long to wait for a new target's first verdict, in addition to its timeout.
	joinGrace = time.Second
)

// Key identifies a target: an address and a check. Checks with identical settings are equal,
// whatever their names. A host is part of Check (see hostKey), so its verdict is saved like any other.
type Key struct {
	Addr  netip.Addr
	Check string // in canonical form
	// Refused is true if the target is not probed. A zone that may not probe an address doesn't get
	// another zone's results for it either.
	Refused bool
	// Near is true if the zone places the address at this server's site. Zones that disagree get
	// separate targets.
	Near bool
}

// Prober sends the probes, and knows what the configuration allows.
type Prober interface {
	// Probe probes an address once.
	Probe(context.Context, Key, *steertxt.Check) probe.Result
	// Hold replaces Probe for checks that hold their connection. It returns the connection or nil, and
	// calls died as soon as the connection drops.
	Hold(ctx context.Context, k Key, check *steertxt.Check, died func(reason string)) (Held, probe.Result)
	// Allowed returns why an address may not be probed, or "" if it may.
	Allowed(a netip.Addr, own bool) (why string)
	// Allowlisted reports whether the configuration lists an address, which exempts it from rate limits.
	Allowlisted(a netip.Addr) bool
	// Closed reports whether a check probes one of this server's own ports while the server is starting
	// or stopping. It must not block.
	Closed(netip.Addr, *steertxt.Check) bool
	// Primary returns the address of a zone's primary, given the apex; see probe.Schedule.
	Primary(zone string) netip.AddrPort
}

// Options configures a Monitor.
type Options struct {
	Prober
	// Hosts looks up the targets that are host names. Probe is called for their addresses.
	Hosts *Hosts
	// Changed is called when the result of Monitor.Verdicts changes, so that the caller can publish
	// it.
	Changed func()
	// Reconnected, if not nil, is called when an isolation ends. It must not block.
	Reconnected func()
	// MaxInFlight is the maximum number of probes in flight.
	MaxInFlight int
	// Reached, if not nil, counts the limits that are reached.
	Reached *limit.Counts
	// Anchors are the hosts probed to detect that this server is isolated. At least two are
	// required.
	Anchors []Anchor
	// Site is the lower-case label of this server's site, or "" if it has none.
	Site string
	Log  *slog.Logger
}

// Monitor tracks the health of all targets. It is safe for concurrent use.
type Monitor struct {
	// Subjects has the targets of type=file checks.
	Subjects probe.Subjects

	o        Options
	schedule *probe.Schedule
	commands *probe.Schedule // exec checks, with lower concurrency
	dirty    due.Signal

	mu       sync.Mutex
	registry *health.Registry[Key]
	targets  []*target           // indexed by slot; nil if unused
	verdicts health.Table        // kept in sync with targets by Monitor.record
	bindings map[*uint32]binding // keyed by a pointer to the program's first slot
	serving  bool                // startup is over, so new targets may start in state health.Joining
	unseen   int                 // probed targets without a result yet
	first    chan struct{}       // closed and replaced when unseen reaches zero
	swept    time.Time           // time of the last sweep
	stats    stats
	kept     map[Key]health.Target // verdicts restored at startup or cached from removed targets
	leaving  map[Key]time.Time     // when the verdicts of removed targets expire
	unsaved  map[Key]bool          // changed since the last export; nil before the first
	named    map[nameKey]uint32    // slots by check name
	resumed  time.Time             // when this process last resumed after a pause
	stopped  time.Time             // the last result before the restart

	anchors        []*watch
	anchorSchedule *probe.Schedule
	isolation      *health.Isolation
	waiting        map[*target]bool // targets with a deferred down verdict
	asked          time.Time        // time of the last early anchor probe
	suspect        suspect
	expired        bool   // isolation has lasted longer than health.HoldFor
	site           string // see Options.Site
	vicinity       vicinity

	keptAgents    map[Key]agentRequest // see RestoreAgents
	sharesChanged bool                 // an agent has changed its weight since the last publication

	election *election // nil without a fleet
	trials   map[checkName]*trial
}

// target is the state of a target used by at least one zone.
type target struct {
	key     Key
	slot    uint32
	host    *hostProbe // nil for an address
	addr    netip.Addr // the address that gave the last result
	check   steertxt.Check
	name    string // label of the first check that used the target
	zone    string // zone that declares that check
	rule    health.Rule
	judged  health.Target
	noted   health.Target // judged, as last seen by noteUnsaved
	last    probe.Result
	joining time.Time // a new target is excluded from answers until this deadline or its first verdict
	refused string    // if set, why the target is not probed
	lastAt  time.Time // when the last result arrived
	request agentRequest
	task    *probe.Task
	names   []nameKey      // this target's keys in Monitor.named
	heard   time.Time      // start of the last finished probe
	outcome health.Outcome // outcome of that probe
	wanted  time.Time      // when Ask requested a probe, or zero if no request is pending
	met     bool           // the wait for the first verdict is over
	missed  int            // probes missed while the server was stopped; see catchUp
	closed  bool           // the last probe began while Prober.Closed was true

	// deferredSince is the start time of the failed probe whose down verdict is deferred because this
	// server may be isolated. It is zero if no verdict is pending.
	deferredSince time.Time

	poll
	evidence evidence
	flaky    flakiness
	fallback *fallback // nil unless the check is on trial

	held    Held         // connection kept open between probes
	gone    bool         // no zone uses the target any more
	confirm atomic.Int32 // remaining back-to-back probes
	// lastDrop is when the persistent connection last dropped, in Unix nanoseconds.
	lastDrop atomic.Int64
}

// New returns a Monitor with no targets.
func New(o Options) *Monitor {
	m := &Monitor{
		o: o, schedule: probe.NewSchedule(o.MaxInFlight), dirty: due.NewSignal(),
		registry: health.NewRegistry[Key](), first: make(chan struct{}), named: map[nameKey]uint32{},
		kept: map[Key]health.Target{}, leaving: map[Key]time.Time{},
		commands: probe.NewSchedule(probe.MaxRunning), anchorSchedule: probe.NewSchedule(maxAnchorProbes),
		waiting: map[*target]bool{}, site: o.Site, trials: map[checkName]*trial{},
		vicinity: vicinity{}, stats: stats{types: map[steertxt.CheckType]*TypeStats{}}, bindings: map[*uint32]binding{},
	}
	m.schedule.Primary = func(zone string) netip.AddrPort { return m.o.Primary(zone) }
	m.commands.Primary = m.schedule.Primary
	m.schedule.Reached, m.commands.Reached = o.Reached, o.Reached
	m.watchAnchors(o.Anchors)
	return m
}

// seen decrements the count of targets awaiting a first result. m.mu must be held.
func (m *Monitor) seen() {
	m.unseen--
	if m.unseen == 0 && !m.serving {
		close(m.first)
		m.first = make(chan struct{})
	}
}

func (m *Monitor) report(t *target, r probe.Result, began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.targets[t.slot] != t {
		return
	}
	now := time.Now()
	defer m.record(t, now)
	if !r.OK && !r.Refused && (t.closed || m.closed(t)) {
		return
	}
	m.stats.probed(t.check.Type, &r, now.Sub(began))
	if !r.OK && !r.Local && t.check.PortOverridden() {
		r.Reason = fmt.Sprintf("port %d (check-port=): %s", t.check.Port, r.Reason)
	}
	if t.host != nil {
		t.addr = t.host.last
	}
	if !m.excuse(t, &r) {
		m.apply(t, r, began, now)
	}
}

// apply updates a target with a result that counts. m.mu must be held.
func (m *Monitor) apply(t *target, r probe.Result, began, now time.Time) {
	t.last, t.lastAt = r, now
	m.updateRefusal(t, &r)
	if r.Refused {
		return
	}
	demoted := t.check.Role != steertxt.RoleAny && r.Role != steertxt.RoleAny && r.Role != t.check.Role
	answers := r.OK || demoted
	// The failure is, or may be, on our side, so it doesn't count against the target.
	if r.Local || !answers && !t.key.Near && m.isolation.Outdated(began) {
		if !t.wanted.IsZero() && t.cannotProbe() {
			t.wanted = time.Time{}
			m.change()
		}
		return
	}
	first := t.heard.IsZero()
	t.heard, t.outcome = began, outcomeOf(r.OK, demoted)
	t.evidence.note(t.outcome, began)
	m.judgeFlaky(t, answers, r.Reason)
	if !t.wanted.IsZero() {
		if !began.Before(t.wanted) && (answers || t.judged.Dead()) {
			t.wanted = time.Time{}
		}
		m.change()
	}
	switch {
	case t.key.Near:
	case answers:
		m.answered(t, began, now)
	case first && t.judged.Dead():
		m.noteSuspect(t, began, now)
	}
	m.applyAgent(t, &r)
	t.catchUp(answers)
	if demoted {
		next, turned := health.Demote(t.judged, t.rule, now)
		m.settle(t, next, turned, now)
	} else {
		m.takeResult(t, r.OK, began, now)
	}
	m.confirmed(t, answers)
}

// closed reports whether a target is a port of this server that is not open. Its failures don't
// count, because the port is open whenever queries are answered.
func (m *Monitor) closed(t *target) bool {
	return m.o.Closed(t.addr, &t.check)
}

// updateRefusal updates whether a target may be probed, since this machine's addresses can change at
// any time. An unprobed target is unknown and counts as live.
func (m *Monitor) updateRefusal(t *target, r *probe.Result) {
	if r.Refused == (t.refused != "") {
		return
	}
	t.refused = ""
	if r.Refused {
		t.refused = r.Reason
		m.o.Log.Warn("node is not probed and is assumed to be up: to probe it, add its address to probe-allow", "event", "node-not-probed",
			"address", t.key.Node(), "check", t.name, "zone", t.zone, "reason", r.Reason)
		m.settle(t, health.Target{}, false, t.lastAt)
	}
	m.change()
}

// takeResult applies a probe result, but defers marking the target down if this server may be
// isolated.
func (m *Monitor) takeResult(t *target, ok bool, began, now time.Time) {
	next, turned := health.Judge(t.judged, ok, t.rule, now)
	if turned && next.Dead() && !t.key.Near {
		if !t.deferredSince.IsZero() {
			began = t.deferredSince
		}
		if ruling := m.rule(t, began, now); ruling != health.Counts {
			m.withhold(t, began, ruling, now)
			return
		}
	}
	m.settle(t, next, turned, now)
}

// settle stores a target's new state and publishes it if necessary.
func (m *Monitor) settle(t *target, next health.Target, turned bool, now time.Time) {
	was, before := t.judged.Verdict(), t.judged.Troubled(now)
	t.judged = next
	m.clearPending(t)
	if turned {
		m.turned(t, was, t.last.Reason)
	}
	decided := next.Fails == 0 || next.Dead()
	if decided && m.endWait(t) || turned || before != next.Troubled(now) {
		m.change()
	}
}

// turned counts and logs a verdict change.
func (m *Monitor) turned(t *target, was, reason string) {
	if !t.judged.Demoted {
		m.stats.turns[t.judged.State]++
	}
	m.o.Log.Info("node health changed", "event", "node-health-changed", "address", t.key.Node(), "check", t.name, "zone", t.zone,
		"from", was, "to", t.judged.Verdict(), "reason", reason)
}

// endWait stops waiting for a target's first verdict and reports whether the target was in state
// health.Joining.
func (m *Monitor) endWait(t *target) (joined bool) {
	joined = !t.joining.IsZero()
	t.joining = time.Time{}
	if !t.met {
		t.met = true
		m.seen()
	}
	return joined
}

// change signals Run to publish the verdicts. It never blocks.
func (m *Monitor) change() { m.dirty.Wake() }

// Verdicts returns the current verdicts.
func (m *Monitor) Verdicts() *health.Verdicts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.verdicts.Verdicts()
}

// record copies a target's state, after the fleet's vote, to m.verdicts.
// Call it after every state change, before releasing m.mu.
func (m *Monitor) record(t *target, now time.Time) {
	m.noteUnsaved(t, t.judged)
	state := t.judged.State
	if t.joining.After(now) {
		state = health.Joining
	}
	voted := m.vote(t, state, now)
	m.recordFlaky(t, now)
	troubled := t.judged.Troubled(now) || !t.calmAt.IsZero() || !t.flaky.since.IsZero()
	m.verdicts.Set(voted, troubled, health.AgentRequest{
		Slot: t.slot, Drain: t.request.drain, Share: health.WholeShare - t.request.less,
	})
	m.weigh(t, voted, now)
}
