package monitor

import (
	"net/netip"
	"sync/atomic"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

// target is the state of a target used by at least one zone. Its fields are grouped by the owner that
// mainly updates them.
type target struct {
	// Monitor.begin sets these.
	key      Key
	slot     uint32
	check    steertxt.Check
	name     string      // label of the first check that used the target
	zone     string      // zone that declares that check
	sentName string      // steer.Check.For of that check
	host     *hostProbe  // nil for an address
	task     *probe.Task // nil if the target was refused from the start

	written      writtenCount // bindings
	refusedByKey bool         // Monitor.acquire: the target would be probed if no update key could change its records

	// The probes' callbacks
	addr       netip.Addr // the address that gave the last result
	portClosed bool       // the last probe began while Prober.Closed was true
	held       Held       // connection kept open between probes
	gone       bool       // no zone uses the target any more

	// judge
	rule      health.Rule   // the rule of the check that decides, which is the previous one during a trial
	judged    health.Target // this server's own verdict
	last      probe.Result
	lastAt    time.Time      // when the last result arrived
	turnedAt  time.Time      // the start of the first probe with the same outcome as the last
	lastBegan time.Time      // start of the last probe whose result counted
	outcome   health.Outcome // outcome of that probe
	refused   string         // if set, why the target is not probed
	excused   bool           // a failure has been ignored, because the target had never passed
	askedAt   time.Time      // when Ask requested a probe, or zero if no request is pending
	evidence  evidence
	flaky     flakiness
	symptoms  symptoms
	undrilled *undrilled // nil outside a drill

	// passes
	endpointPassed bool // no firewall blocks the address and port
	balancer       bool // steer.Target.Tentative, in any program

	// comparisons
	standing standing

	// startup
	waitOver bool      // the wait for the first verdict is over
	joining  time.Time // a new target is excluded from answers until this deadline or its first verdict

	// schedules, without Monitor.mu
	retries  atomic.Int32 // remaining back-to-back probes
	lastDrop atomic.Int64 // when the held connection last dropped, in Unix nanoseconds

	names    []nameKey           // targetSet: this target's keys in the index by name
	missed   int                 // keptVerdicts: probes missed while the server was stopped; see catchUp
	noted    health.Target       // unsavedKeys: judged, when it was last noted
	markedAt int                 // unsavedKeys: its count of exports, when it last marked the target
	request  agentRequest        // agents
	poll     poll                // election
	signs    [signCount]signPoll // election
	turn     turn                // probeGroups
	seat     seat                // machines
	fallback *fallback           // trials: nil unless the check is on trial

	// isolationGuard: the start time of the failed probe whose down verdict is deferred because this
	// server may be isolated. It is zero if no verdict is pending.
	deferredSince time.Time
}

func newTarget(slot uint32, key Key, check *steer.Check, refused string) *target {
	return &target{
		key: key, addr: key.Addr, slot: slot, check: check.Check, name: check.Name, zone: check.Zone, refused: refused,
		sentName: check.For, rule: steer.HealthRule(&check.Check),
	}
}

// subject returns the node for messages, with the name that tells the target from the node's others.
func (t *target) subject() string {
	if t.sentName == "" {
		return t.key.Node()
	}
	return t.key.Node() + " for " + t.sentName
}

// probed reports whether probes are sent to the target. t may be nil.
func (t *target) probed() bool { return t != nil && t.task != nil && t.refused == "" }

// watched reports whether this server probes the target, or its peers do so in its place. t may be nil.
func (t *target) watched() bool { return t != nil && (t.probed() || t.leftToPeers()) }

// cannotProbe reports whether a target's health is unknown because this machine cannot probe it (no IPv6,
// for example), or has never reached it.
func (t *target) cannotProbe() bool {
	return (t.last.Local && t.judged.State == health.Unknown) || t.failsExcused()
}

// inherit copies the verdict from the previous version of an edited check and reports whether it
// did, so that nodes stay in answers while awaiting their next probe. It does not copy a verdict if
// the check now requires a different role. old may be nil.
func (t *target) inherit(old *target) bool {
	if old == nil || old.judged.State == health.Unknown {
		return false
	}
	if t.check.Role != steertxt.RoleAny && t.check.Role != old.check.Role {
		return false
	}
	old.refresh()
	t.judged = old.judged
	t.judged.Fails = 0
	t.judged.Successes = 0
	t.judged.Stale = false
	t.inheritVote(old)
	t.symptoms = old.symptoms
	t.undrilled = old.undrilled
	t.flaky.own = old.flaky.own
	t.flaky.reason = old.flaky.reason
	t.flaky.since = old.flaky.since
	if t.check.Type == steertxt.CheckAgent {
		t.request = old.request // zero unless the old check was an agent check too
	}
	return true
}
