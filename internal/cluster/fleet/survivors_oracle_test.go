package fleet

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/steer"
)

const (
	minorityStays      promise = "a server that hears a minority of sites never moves a name whose node works"
	reconnectedStays   promise = "a server that was just reconnected never moves a name whose node most sites reach"
	movesOnlyForMost   promise = "with three or more sites, a name moves only if at least half of them miss its node"
	majorityLeavesDead promise = "a connected majority leaves a dead node within 10 s of its verdict"
	membersAgree       promise = "members that hear each other give the same answer"
	survivorsAgree     promise = "members that hear each other, but not the primary, give the same answer"
)

const (
	// staleFor is how long a server may act on a fault that has ended: a report counts, and a probe is in flight.
	staleFor = heardFor + 2*time.Second
	// reconnectedFor is how long a server counts as just reconnected.
	reconnectedFor = 10 * time.Second
	// agreeWithin lets a member notice that the primary is lost, announce its decision, and get a reply.
	agreeWithin = primaryLostAfter + 4*reportEvery
)

// pair is a name on two servers.
type pair struct {
	asked
	peer *nameServer
}

// survivorsOracle judges by the truth. It reads a server's decision only to tell its own moves from those that it adopts.
type survivorsOracle struct {
	*survivors
	judged map[promise]int
	// leaveWithin adds 10 s to the time that a verdict takes, and recovery is how long damping can keep a node down.
	leaveWithin, recovery time.Duration

	all       []asked
	decisions map[asked]steer.FailoverState
	// agreed is when two servers last gave the same answer, or were apart.
	agreed map[pair]time.Time

	// missed holds, by site, when at least half of the sites last missed its node. dead holds when the node was last dead.
	missed, dead map[int]time.Time
	// heardFew holds, by server, when it last heard fewer than half of the sites. heardOK holds when it last heard more.
	heardFew, heardOK map[int]time.Time
	// These hold the same facts for the present.
	isMissed, isDead, hearsFew map[int]bool
	// majority holds the sites of a connected majority, or is nil.
	majority []int
}

func newSurvivorsOracle(x *survivors, judged map[promise]int) *survivorsOracle {
	o := &survivorsOracle{
		survivors: x, judged: judged, decisions: map[asked]steer.FailoverState{}, agreed: map[pair]time.Time{},
		missed: map[int]time.Time{}, dead: map[int]time.Time{}, heardFew: map[int]time.Time{}, heardOK: map[int]time.Time{},
		isMissed: map[int]bool{}, isDead: map[int]bool{}, hearsFew: map[int]bool{},
	}
	general := newOracle(x.simulation, nil)
	o.all = general.all
	o.leaveWithin = general.detection + 10*time.Second
	o.recovery = time.Duration(16*x.rule.Rise) * x.rule.Every
	for _, a := range o.all {
		o.decisions[a] = readDecision(a)
	}
	o.noteTruth()
	return o
}

func readDecision(a asked) steer.FailoverState {
	program := a.server.keeper.Snapshot().Zones.Named(simulatedApex).Steering
	owner := append([]byte{byte(len(a.name))}, a.name...)
	return program.ActiveStep(program.Find(program.Zone().Hash(owner), owner, a.rtype))
}

// activeSite returns the site of a server's decision at the last look.
func (o *survivorsOracle) activeSite(a asked) int {
	return slices.Index(siteNames, o.decisions[a].Step)
}

func (o *survivorsOracle) randomActiveSite() int { return o.activeSite(oneOf(o.random, o.all...)) }

// noteTruth must follow each change of the truth.
func (o *survivorsOracle) noteTruth() {
	o.advance()
	for site, node := range o.nodes {
		reaching := o.truth.countSites(func(server int) bool { return o.truth.usableFor(server, node) > 0 })
		o.isMissed[site] = 2*reaching <= o.siteCount
		o.isDead[site] = !o.truth.works(node)
	}
	for server := range o.servers {
		o.hearsFew[server] = 2*o.truth.sitesHeardBy(server) < o.siteCount
	}
	o.majority = o.findMajority()
	o.advance()
}

// advance notes that the current truth has lasted until now.
func (o *survivorsOracle) advance() {
	for site := range o.nodes {
		if o.isMissed[site] {
			o.missed[site] = time.Now()
		}
		if o.isDead[site] {
			o.dead[site] = time.Now()
		}
	}
	for server := range o.servers {
		if o.hearsFew[server] {
			o.heardFew[server] = time.Now()
		} else {
			o.heardOK[server] = time.Now()
		}
	}
}

// findMajority returns the largest group of sites that all connect to each other, if it has more than half of the sites.
func (o *survivorsOracle) findMajority() (best []int) {
	for members := range 1 << o.siteCount {
		var group []int
		for site := range o.siteCount {
			isApart := func(other int) bool { return !o.connects(site, other) }
			if members>>site&1 == 1 && !slices.ContainsFunc(group, isApart) {
				group = append(group, site)
			}
		}
		if 2*len(group) > o.siteCount && len(group) > len(best) {
			best = group
		}
	}
	return best
}

// demand counts a judgement. Only the first broken promise is reported, because the others follow from it.
func (o *survivorsOracle) demand(p promise, kept bool, describe func() string) {
	o.judged[p]++
	if !kept && !o.t.Failed() {
		o.t.Errorf("broken: %s\n%s\n%s", p, describe(), o.report())
	}
}

// acceptCommand takes a server's decisions for the operator's.
func (o *survivorsOracle) acceptCommand(n *nameServer) {
	for _, a := range o.all {
		if a.server == n {
			o.decisions[a] = readDecision(a)
		}
	}
}

// judgeMoves checks the moves that the servers have made by themselves since the last call.
func (o *survivorsOracle) judgeMoves() {
	o.advance()
	for _, a := range o.all {
		site := o.activeSite(a)
		was := o.decisions[a]
		is := readDecision(a)
		o.decisions[a] = is
		moved := is.Step != was.Step && is.Server == ""
		describe := func() string { return fmt.Sprintf("%s moves %s from %s to %s", a.server, a.name, was.Step, is.Step) }
		if moved {
			o.note("    " + describe())
		} else if is.Step != was.Step {
			o.note(fmt.Sprintf("    %s adopts %s for %s", a.server, is.Step, a.name))
		}
		o.judgeStay(a, site, moved, describe)
		if moved && o.siteCount >= 3 {
			o.demand(movesOnlyForMost, !o.mostReach(site), describe)
		}
	}
}

func (o *survivorsOracle) mostReach(site int) bool { return time.Since(o.missed[site]) > staleFor }

// judgeStay forbids a server that is cut off, or has just been, to leave a site.
func (o *survivorsOracle) judgeStay(a asked, site int, left bool, describe func() string) {
	server := a.server.number
	if o.isLost(server) {
		return
	}
	works := time.Since(o.dead[site]) > staleFor
	if works && time.Since(o.heardOK[server]) > staleFor {
		o.demand(minorityStays, !left, describe)
	}
	isReconnected := !o.hearsFew[server] && time.Since(o.heardFew[server]) < reconnectedFor
	if isReconnected && o.mostReach(site) {
		o.demand(reconnectedStays, !left, describe)
	}
}

// judgeAnswers checks what clients get.
func (o *survivorsOracle) judgeAnswers() {
	for _, a := range o.all {
		got := a.server.answer(a.question)
		// Clients can also be sent elsewhere while the decision stays.
		site := o.activeSite(a)
		o.judgeStay(a, site, !slices.Contains(got, o.nodes[site]), func() string {
			return fmt.Sprintf("%s answers %s with %v, want %v", a.server, a.name, got, o.nodes[site])
		})
		if o.mustLeaveDead(a.server.number) {
			o.demand(majorityLeavesDead, slices.ContainsFunc(got, o.truth.works), func() string {
				return fmt.Sprintf("%s answers %s with %v, want a node that works", a.server, a.name, got)
			})
		}
		for _, peer := range o.cluster.servers[:a.server.number] {
			o.judgeAgreement(pair{a, peer}, got)
		}
	}
}

// mustLeaveDead reports whether a server is in a connected majority that has had the time to choose a node that works.
func (o *survivorsOracle) mustLeaveDead(server int) bool {
	if !slices.Contains(o.majority, o.truth.sites[server]) || time.Since(o.truth.changed) < o.leaveWithin {
		return false
	}
	if !slices.ContainsFunc(o.nodes, func(node netip.Addr) bool { return !o.truth.works(node) }) {
		return false
	}
	return slices.ContainsFunc(o.nodes, func(node netip.Addr) bool {
		reaching := o.truth.countSites(func(peer int) bool {
			return slices.Contains(o.majority, o.truth.sites[peer]) && o.truth.usableFor(peer, node) >= o.recovery
		})
		return reaching == len(o.majority)
	})
}

func (o *survivorsOracle) judgeAgreement(p pair, got []netip.Addr) {
	if o.truth.apartFor(p.server.number, p.peer.number) > 0 {
		o.agreed[p] = time.Now()
		return
	}
	other := p.peer.answer(p.question)
	if slices.Equal(got, other) {
		o.agreed[p] = time.Now()
	}
	promised := membersAgree
	if !o.truth.hears(p.server.number, 0) && !o.truth.hears(p.peer.number, 0) {
		promised = survivorsAgree
	}
	o.demand(promised, time.Since(o.agreed[p]) <= agreeWithin, func() string {
		return fmt.Sprintf("for %v, %s has answered %s with %v, and %s with %v", agreeWithin, p.server, p.name, got, p.peer, other)
	})
}
