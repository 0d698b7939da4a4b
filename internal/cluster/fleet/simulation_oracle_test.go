package fleet

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/wire"
)

// promise is something that the oracle demands of answers.
type promise string

const (
	avoidsDeadNodes    promise = "no answer has only dead nodes while one that works is reached"
	keepsWriter        promise = "a name never leaves a writable database that most sites reach"
	followsWriter      promise = "a name follows the only writable database that most sites reach"
	ignoresCommonFault promise = "a fault that hits all nodes alike moves nothing"
	prefersFlakyToDead promise = "clients get a flaky node if all others are dead"
	avoidsFlakyNodes   promise = "with flaky=out, no client gets a flaky node while the others work"
)

// asked is a question to one server.
type asked struct {
	server *nameServer
	question
}

// oracle judges answers by the truth. It knows nothing of verdicts, votes or decisions.
type oracle struct {
	*simulation
	// detection is how long one server needs to find a node down. settling adds the time for the vote, for
	// a peer's next probes, and for a secondary to notice that its primary is lost or back. recovery is
	// the longest time for which damping can keep a node down.
	detection, settling, recovery time.Duration

	all      []asked
	previous map[asked][]netip.Addr
	// beforeCommonFault holds the answers from before a fault of all nodes, until they have recovered.
	beforeCommonFault map[asked][]netip.Addr
	lastSettled       time.Time
	judged            map[promise]int
	broken            map[promise]bool
}

func newOracle(x *simulation, judged map[promise]int) *oracle {
	o := &oracle{simulation: x, judged: judged, broken: map[promise]bool{}, previous: map[asked][]netip.Addr{}}
	// A probe that takes longer than the interval delays the next one.
	o.detection = time.Duration(x.rule.Fall)*max(x.rule.Every, x.rule.Timeout) + min(x.rule.Every, x.rule.Timeout)
	if x.turns {
		o.detection = 20 * time.Second // for a fault of one family: see "How soon" in docs/health.md
	}
	freshReport := x.rule.Every + x.rule.Timeout + heardFor
	const returnGrace = 10 * time.Second // see "How long it takes" in docs/fleet.md
	o.settling = o.detection + 2*freshReport + returnGrace
	o.recovery = time.Duration(16*x.rule.Rise)*x.rule.Every + o.settling
	for _, n := range x.cluster.servers {
		for _, q := range x.questions() {
			o.all = append(o.all, asked{n, q})
		}
	}
	return o
}

// demand counts a judgement, and reports the first one of each promise that fails.
func (o *oracle) demand(p promise, kept bool, a asked, got []netip.Addr, want any) {
	o.judged[p]++
	if !kept && !o.broken[p] {
		o.broken[p] = true
		o.t.Errorf("broken: %s\n%s answers %s (%s) with %v, want %v\n%s", p, a.server, a.question, a.tags, got, want, o.report())
	}
}

// judge checks the current answers of all servers.
func (o *oracle) judge() {
	// A move can be brief, so every look checks for one. The other demands concern lasting states.
	settled := time.Since(o.truth.changed) >= o.settling && time.Since(o.lastSettled) >= time.Second
	if settled {
		o.lastSettled = time.Now()
	}
	for _, a := range o.all {
		watched := a.failover && (o.beforeCommonFault != nil || o.layout == databases)
		if !settled && !watched {
			continue
		}
		got := a.server.answer(a.question)
		if settled {
			o.judgeDeadNodes(a, got)
		}
		if o.layout == databases {
			o.judgeWriter(a, got, settled)
		}
		// Other policies have no active step: they follow each verdict, and are judged when all are in.
		if want := o.beforeCommonFault[a]; want != nil && a.failover {
			moved := slices.ContainsFunc(got, func(node netip.Addr) bool { return !o.sameStep(a, node, want[0]) })
			o.demand(ignoresCommonFault, !moved, a, got, want)
		}
		o.previous[a] = got
	}
}

func (o *oracle) sameStep(a asked, one, other netip.Addr) bool {
	if a.name == "auto-joint" {
		return (siteOf(one) == 2) == (siteOf(other) == 2)
	}
	return siteOf(one) == siteOf(other)
}

func (o *oracle) beginCommonFault() {
	o.beforeCommonFault = map[asked][]netip.Addr{}
	for _, a := range o.all {
		o.beforeCommonFault[a] = a.server.answer(a.question)
	}
}

func (o *oracle) endCommonFault() {
	for _, a := range o.all {
		got, want := a.server.answer(a.question), o.beforeCommonFault[a]
		if a.name != "sticky" { // its nodes may still be ramping up
			o.demand(ignoresCommonFault, slices.Equal(got, want), a, got, want)
		}
	}
	o.beforeCommonFault = nil
}

// judgeDeadNodes requires a node that works, if the server can know of one.
func (o *oracle) judgeDeadNodes(a asked, got []netip.Addr) {
	decider := a.server.number
	if a.shared && o.truth.apartFor(0, decider) == 0 {
		decider = 0
	}
	if a.shared && !o.mayMove(a, decider) {
		return
	}
	known := slices.IndexFunc(o.nodes, func(node netip.Addr) bool { return o.mayAnswer(a, node) && o.knownToWork(a, decider, node) })
	if known < 0 {
		return
	}
	if o.layout == databases && o.writersSeenBy(decider) > 1 {
		return // DNS cannot tell which of several writable databases is the right one
	}
	if a.failover && o.layout == dualStack {
		// A and AAAA must lead to the same step, so a step stays while either family works.
		got = slices.Concat(a.server.answer(question{a.policy, wire.TypeA}), a.server.answer(question{a.policy, wire.TypeAAAA}))
	}
	o.demand(avoidsDeadNodes, slices.ContainsFunc(got, o.truth.works), a, got, fmt.Sprint("a node that works, such as ", o.nodes[known]))
}

// mayMove reports whether the primary, or a secondary that has lost it, may move a shared failover.
func (o *oracle) mayMove(a asked, server int) bool {
	if o.layout == databases {
		return true // the databases choose the writer
	}
	heard := o.truth.sitesHeardBy(server)
	if 2*heard == o.servers {
		return server == 0 || a.leads
	}
	return 2*heard > o.servers
}

// judgeFlakyAmongSteady checks the answers while one node has been flaky for a while, and all else works.
func (o *oracle) judgeFlakyAmongSteady(flaky netip.Addr) {
	for _, a := range o.all {
		// A site keeps a flaky node that it needs for its floor, and a mail server or a host has other addresses.
		mayKeep := strings.Contains(a.tags, "floor=") || a.name == "mx" || a.name == "pool"
		if got := a.server.answer(a.question); o.flakyOut && !mayKeep {
			o.demand(avoidsFlakyNodes, !slices.Contains(got, flaky), a, got, "only nodes that are not flaky")
		}
	}
}

// judgeFlakyAmongDead checks the answers while only one flaky node works.
func (o *oracle) judgeFlakyAmongDead(flaky netip.Addr) {
	for _, a := range o.all {
		// The operator prefers empty= to a node that is voted down.
		if got := a.server.answer(a.question); o.mayAnswer(a, flaky) && !a.lastResort {
			o.demand(prefersFlakyToDead, slices.Contains(got, flaky), a, got, flaky)
		}
	}
}

// mayAnswer reports whether a node is of the right type, and allowed for the client.
func (o *oracle) mayAnswer(a asked, node netip.Addr) bool {
	otherFamily := (a.rtype == wire.TypeA && node.Is6()) || (a.rtype == wire.TypeAAAA && node.Is4())
	return !otherFamily && !(a.confined && siteOf(node) == 2)
}

// knownToWork reports whether a server, or one that it hears, has reached a node for long enough.
func (o *oracle) knownToWork(a asked, server int, node netip.Addr) bool {
	heard, reaching := 0, 0
	for peer := range o.servers {
		if o.truth.hears(server, peer) {
			heard++
			// A peer reports its verdict, which damping can delay.
			if o.truth.usableFor(peer, node) >= o.recovery {
				reaching++
			}
		}
	}
	own := o.truth.usableFor(server, node)
	switch {
	case a.lastResort:
		// The operator prefers empty= to a node that is voted down.
		return 2*reaching > heard
	case o.layout == databases:
		// A writer that only a minority of sites reach may have been fenced off.
		return 2*reaching >= heard
	}
	return own >= o.settling || reaching > 0
}

// writersSeenBy returns how many writable databases a server, or one that it hears, reaches.
func (o *oracle) writersSeenBy(server int) (count int) {
	for _, node := range o.nodes {
		for peer := range o.servers {
			if o.truth.hears(server, peer) && o.truth.usableFor(peer, node) > 0 {
				count++
				break
			}
		}
	}
	return count
}

// sitesReaching returns how many sites have seen a node work for at least the given time.
func (o *oracle) sitesReaching(node netip.Addr, atLeast time.Duration) (count int) {
	for server := range o.servers {
		if o.truth.usableFor(server, node) >= atLeast {
			count++
		}
	}
	return count
}

// judgeWriter checks a name with role=writable.
func (o *oracle) judgeWriter(a asked, got []netip.Addr, settled bool) {
	if len(o.truth.cutSince) > 0 || time.Since(o.truth.rejoined) < o.settling {
		return // DNS cannot fence: each side of a partition may follow its own writer
	}
	if was := o.previous[a]; len(was) == 1 && 2*o.sitesReaching(was[0], o.settling) > o.servers {
		o.demand(keepsWriter, slices.Equal(got, was), a, got, was)
	}
	// With two sites, a writer that one of them reaches is a tie, which never moves the name.
	writers := slices.DeleteFunc(slices.Clone(o.nodes), func(node netip.Addr) bool { return 2*o.sitesReaching(node, 1) < o.servers })
	if settled && len(writers) == 1 && 2*o.sitesReaching(writers[0], 1) > o.servers {
		o.demand(followsWriter, slices.Equal(got, writers), a, got, writers)
	}
}
