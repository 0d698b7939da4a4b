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
//
// Monitor has the API, the lock and the probes' callbacks. The state belongs to the owners that its
// fields list. A result passes through Monitor.report, trials.excuse, judge.apply and recorder.record,
// and then probeGroups.share may lend it to other targets, and machines.follow decides which probes come next.
// Targets that only pass borrow their results together: see bundles.go.
package monitor

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/limit"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

const (
	// quiet is the minimum interval between calls to Options.Changed.
	quiet = 20 * time.Millisecond
	// sweep is the interval between checks for expired verdicts.
	sweep = time.Second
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
	// Unlisted is true if the target is probed only because it is in the operator's own zone file: see Prober.Unlisted.
	Unlisted bool
	// Tentative is true if the target's failures count only after a probe has once got through: see tentative.go.
	Tentative bool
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
	// Unlisted returns a function that reports whether one of a program's targets may be probed as the operator's own,
	// although the configuration does not allow its address.
	Unlisted(*steer.Program) func(steer.Target) bool
	// UnlistedWithoutKeys is like Unlisted, as if the zones had no update keys.
	UnlistedWithoutKeys(*steer.Program) func(steer.Target) bool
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

	o         Options
	dirty     due.Signal // wakes Run to publish the verdicts
	schedules schedules  // when each target is probed

	// comparisons has the nodes that are compared, and the probes of CNAMEs. mu guards its part of the targets.
	comparisons *comparisons

	// mu guards the owners below, and all targets. Only methods of Monitor take it, so the owners'
	// methods run with it held. An owner calls only those above it.
	mu          sync.Mutex
	stats       *stats          // the counters for metrics
	targets     *targetSet      // the targets, by slot and by name
	bindings    *bindings       // the bound programs, and what they place at this server's site
	startup     *startup        // the wait for first results
	pauses      *pauseDetector  // when this process was last unable to probe
	kept        *keptVerdicts   // verdicts for targets that are bound later
	passes      passes          // the addresses and ports that no firewall blocks
	unsaved     *unsavedKeys    // verdicts that have changed since the last export
	agents      *agents         // the drains and weights that agents request
	election    *election       // the fleet's vote
	recorder    *recorder       // the verdicts that answers use
	isolation   *isolationGuard // down verdicts that wait while this server may be cut off
	judge       *judge          // the step from a result to this server's own verdict
	trials      *trials         // edited checks that no node has passed yet
	probeGroups *probeGroups    // the names that take turns at a node
	machines    *machines       // the turns of the servers, and of a node's addresses
}

// New returns a Monitor with no targets.
func New(o Options) *Monitor {
	m := &Monitor{
		o:         o,
		dirty:     due.NewSignal(),
		schedules: newSchedules(o),
		stats:     &stats{types: map[steertxt.CheckType]*TypeStats{}},
		targets:   newTargetSet(),
		bindings:  newBindings(o.Site),
		startup:   newStartup(),
		pauses:    &pauseDetector{},
		passes:    passes{},
		unsaved:   &unsavedKeys{},
	}
	m.kept = newKeptVerdicts(m.startup)
	m.agents = &agents{log: o.Log, dirty: m.dirty}
	m.election = &election{log: o.Log, dirty: m.dirty}
	m.recorder = &recorder{
		log: o.Log, dirty: m.dirty,
		stats: m.stats, startup: m.startup, unsaved: m.unsaved, election: m.election,
	}
	m.isolation = &isolationGuard{
		log: o.Log, dirty: m.dirty, reconnected: o.Reconnected,
		schedules: m.schedules, targets: m.targets, vicinity: m.bindings.vicinity, startup: m.startup, recorder: m.recorder,
		anchors: newAnchorSet(m.reportAnchor),
		waiting: map[*target]bool{},
	}
	m.comparisons = newComparisons(o.Hosts, &tours{schedules: m.schedules, newTask: m.newTourTask, byKey: map[string]*tour{}})
	m.judge = &judge{
		log: o.Log, dirty: m.dirty, comparisons: m.comparisons, passes: m.passes,
		schedules: m.schedules, pauses: m.pauses, agents: m.agents, recorder: m.recorder, isolation: m.isolation,
	}
	m.trials = &trials{
		log: o.Log, newTask: m.newFallbackTask,
		schedules: m.schedules, targets: m.targets, unsaved: m.unsaved,
		byCheck: map[checkName]*trial{},
	}
	m.probeGroups = &probeGroups{judge: m.judge, trials: m.trials, recorder: m.recorder, byKey: map[string]*probeGroup{}}
	m.machines = &machines{schedule: m.schedules.network, probeGroups: m.probeGroups, byKey: map[machineKey]*machine{}, loop: due.NewLoop()}
	m.isolation.setAnchors(o.Anchors)
	return m
}
