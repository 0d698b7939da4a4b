package overview

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/control"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// blame finds broken applications: a name fails on all its nodes, while other names work on the same service there. If
// its nodes counted as down, nobody would hear when one of them really dies.
type blame struct {
	*topology
	recovery *recovery
}

// fault is a probe target that keeps a node out of a name's answers.
type fault struct {
	node     *node
	target   *control.Target
	local    uint32 // the index of the target in the name's program
	standing steer.Standing
}

func (f fault) isDrained() bool { return f.standing == steer.StandsDrained }

// service is what the probes of several names can have in common.
type service struct {
	addr     netip.Addr
	host     string
	protocol steertxt.CheckType
	port     uint16
}

func (n *name) checkOf(local uint32) *steer.Check {
	return &n.inputs.Checks[n.inputs.Targets[local].Check]
}

func (n *name) serviceOf(local uint32) service {
	t := &n.inputs.Targets[local]
	check := n.checkOf(local)
	return service{t.Addr, t.Host, check.Type, check.Port}
}

// mayBeBroken reports whether the name fails on all its undrained nodes. Only web checks can ask for one application.
func (n *name) mayBeBroken() bool {
	isOfWeb := func(f fault) bool { return !f.isDrained() && n.checkOf(f.local).Path != "" }
	failsEverywhere := n.dead() && n.Records.Live == 0 && !n.isDrilled()
	return failsEverywhere && slices.ContainsFunc(n.faults, isOfWeb)
}

// blameSuspects decides whether the faults of names that may be broken are their own, or those of their nodes.
func (bl *blame) blameSuspects() {
	suspects := where(bl.names, (*name).mayBeBroken)
	if len(suspects) == 0 {
		return
	}
	bl.brokenNames = map[string]bool{}
	up := bl.listWitnesses()
	passing := bl.addRecoveringWitnesses(up)
	for _, n := range suspects {
		witnesses := passing
		if bl.recovery.getsWorkingNodes(n) { // names that recover together prove nothing about each other
			witnesses = up
		}
		own := where(n.faults, func(f fault) bool { return !f.isDrained() && witnesses[n.serviceOf(f.local)].works })
		if len(own) == 0 {
			n.blameNodes()
			continue
		}
		n.State = control.NameBroken
		bl.brokenNames[n.Name] = true
		for _, f := range own {
			since := witnesses[n.serviceOf(f.local)].since
			n.followsOthers = n.followsOthers || bl.Now.Sub(since) < health.DampingWindow
			n.awaitsTurn = n.awaitsTurn || (f.target.At.Before(since) && bl.Now.Sub(f.target.At) > sameFault)
		}
		for _, f := range n.faults {
			// Where other names use the service, they show whether the node is down.
			if _, isShared := witnesses[n.serviceOf(f.local)]; !isShared {
				f.node.noteFault(n, f)
			}
		}
	}
}

// witness is what other names show about a service.
type witness struct {
	works bool
	since time.Time // when the first of them came up, or zero if that was long ago
}

// listWitnesses returns the services of the names that are not dead, and whether some name works on each.
func (bl *blame) listWitnesses() map[service]witness {
	all := map[service]witness{}
	for _, n := range bl.names {
		if n.dead() || n.inputs.Slots == nil {
			continue
		}
		n.rule.EachTarget(func(local uint32) {
			at := n.serviceOf(local)
			slot := n.inputs.Slots[local]
			isOnlyBusy := n.census.Spread && bl.Snapshot.Verdicts.Has(health.Serving, slot)
			w := witness{works: bl.Snapshot.Verdicts.State(slot) == health.Up || isOnlyBusy}
			if t := bl.targets[slot]; t != nil {
				w.since = t.Since
			}
			if !all[at].works || (w.works && w.since.Before(all[at].since)) {
				all[at] = w
			}
		})
	}
	return all
}

// addRecoveringWitnesses returns a copy that also counts the dead names whose nodes pass again. Otherwise a broken
// name would turn each rolling deploy into an outage.
func (bl *blame) addRecoveringWitnesses(up map[service]witness) map[service]witness {
	all := maps.Clone(up)
	for _, n := range where(bl.names, func(n *name) bool { return n.dead() && bl.recovery.getsWorkingNodes(n) }) {
		for _, f := range n.faults {
			if at := n.serviceOf(f.local); !all[at].works {
				all[at] = witness{works: bl.recovery.works(f.target), since: bl.Now}
			}
		}
	}
	return all
}

// blameNodes counts the faults of a name as those of its nodes.
func (n *name) blameNodes() {
	for _, f := range n.faults {
		f.node.noteFault(n, f)
		if !f.isDrained() {
			n.failed = append(n.failed, f.node)
		}
	}
}

// noteFault records a fault, before it is known whose it is.
func (n *name) noteFault(f fault) {
	n.faults = append(n.faults, f)
	if f.isDrained() {
		return
	}
	n.failures = append(n.failures, f.target)
	n.failedCheck = cmp.Or(n.failedCheck, n.checkOf(f.local))
	if n.inputs.Verdicts.Reached(n.inputs.Slots[f.local]) {
		n.reached = append(n.reached, f.target)
	}
}

// noteFault records that the node fails a check of a name.
func (n *node) noteFault(of *name, f fault) {
	t := f.target
	if n.failure == nil || explainsMore(t, n.failure) {
		n.failure = t
		n.failedCheck = nil
		if len(of.rule.Spec.Check) > 1 {
			n.failedCheck = of.checkOf(f.local)
		}
	}
	n.failures = append(n.failures, t)
	n.strained = n.strained || of.inputs.Verdicts.Has(health.Busy, of.inputs.Slots[f.local])
	if !f.isDrained() {
		n.failedFor = append(n.failedFor, of)
		n.standing = max(n.standing, f.standing)
	}
}

// explainsMore prefers a target whose last probe failed to one that is recovering, then our own probe, then the newest.
func explainsMore(t, other *control.Target) bool {
	if t.OK != other.OK {
		return !t.OK
	}
	if t.FromPeers != other.FromPeers {
		return other.FromPeers
	}
	return t.Since.After(other.Since)
}

func (n *name) isBroken() bool { return n.State == control.NameBroken }
