package drill

import (
	"net/netip"
	"slices"
	"time"

	"geodns/internal/analyze/forecast"
	"geodns/internal/config"
	"geodns/internal/steer"
	"geodns/internal/steer/failoversync"
	"geodns/internal/steer/report"
	"geodns/internal/transfer/refresh"
)

// This file finds when a name leaves the site, and what can keep it there.

const (
	// followWithin is how long secondaries may take to get the primary's decision, unless they were seen to need longer.
	followWithin = 2 * time.Second
	// takeoverWithin allows for the slowest takeover in docs/performance.md, between continents.
	takeoverWithin = 25 * time.Second
)

// Wait is the reason why a failover needs a person.
type Wait string

// The values of a Wait.
const (
	ForPrimary      Wait = "primary"         // no server is left that may decide
	MaybeForPrimary Wait = "primary-unknown" // it is unknown whether one is left
	ForMajority     Wait = "majority"        // the remaining servers hear fewer than half of the sites
	ForWriter       Wait = "writer"          // another database must be promoted
	ForCommand      Wait = "command"         // the policy has failover=manual
)

// IsCertain reports whether the name is known to stay at the site.
func (w Wait) IsCertain() bool { return w != "" && w != MaybeForPrimary }

// WaitingName is a failover that needs a person.
type WaitingName struct {
	Name  string `json:"name"`
	Type  string `json:"type"`
	Waits Wait   `json:"waits-for"`
}

// ListWaiting returns the names that have Waits.
func (p *Plan) ListWaiting() (list []WaitingName) {
	for i := range p.Names {
		if n := &p.Names[i]; n.Waits != "" {
			list = append(list, WaitingName{n.Name, n.Type, n.Waits})
		}
	}
	return list
}

// planOutage returns what would happen if the outage of a run also took the site's name servers.
func (r *Runner) planOutage(site Site, run *Plan) (*Plan, error) {
	if r.Deployment == nil {
		return run, nil
	}
	return r.makePlan(&Options{Site: site, Deployment: r.Deployment()})
}

// converge returns the worst-case time until all cached answers that point to the failed site have expired.
func (p *planner) converge(x *subject, n *Name) Converge {
	c := Converge{Name: n.Name + " " + n.Type}
	var within time.Duration
	noticed := 0
	for _, f := range x.fates {
		if f.Noticed {
			within = max(within, f.Within)
			noticed++
		}
	}
	if noticed == len(n.Kept) || n.Waits.IsCertain() {
		return c
	}
	if x.rule.Shared() && p.dark != nil {
		within = p.dark.delayDecision(x, within)
	}
	if x.rule.FailsOver() {
		within += p.timeProof(x)
	}
	c.Server = within.Seconds()
	c.TTL = x.rule.TTL(x.set().TTL, false)
	c.Total = c.Server + float64(c.TTL)
	return c
}

// timeProof returns how long a standby can need to prove that it works, before it gets the clients.
func (p *planner) timeProof(x *subject) (longest time.Duration) {
	x.rule.EachTarget(func(local uint32) {
		target := &x.Before.Targets[local]
		switch check := &x.Before.Checks[target.Check]; {
		case x.Unreachable.Targets[local]:
		case !check.NoVote && p.o.mayNeedPeers(target.Addr):
			longest = max(longest, check.PeersProof(p.o.Servers))
		case p.dark != nil: // a run expects a prompt reply
			longest = max(longest, check.Timeout)
		}
	})
	return longest
}

// mayNeedPeers reports whether some server of a fleet may lack the family of an address. Any of them can be the primary.
func (in *Input) mayNeedPeers(a netip.Addr) bool {
	if in.Servers <= 1 || !a.IsValid() {
		return false
	}
	if len(in.Members) == 0 {
		return a.Is6()
	}
	hasFamily := func(own netip.AddrPort) bool { return own.Addr().Unmap().BitLen() == a.BitLen() }
	return slices.ContainsFunc(in.Members, func(m config.Member) bool { return !hasFamily(m.Address) && !hasFamily(m.Second) })
}

// delayDecision returns when all remaining servers act on a verdict about a shared failover.
func (b *blackout) delayDecision(x *subject, verdict time.Duration) time.Duration {
	switch primary, takeover := b.judgePrimary(x.Zone); {
	case primary == Survives:
	case x.rule.Spec.LeadSelf, b.decidesWithoutPrimary(x):
		verdict += refresh.LostAfter
	case takeover != Absent:
		verdict = max(verdict, takeoverWithin)
	}
	return verdict + followWithin
}

// decidesWithoutPrimary reports whether the remaining members hear enough sites to move a failover themselves.
func (b *blackout) decidesWithoutPrimary(x *subject) bool {
	return !x.rule.Traits().Writer && b.predictHearing(x.Zone).ReplacesPrimary(failoversync.Lost)
}

// findWait returns why a name that has live records elsewhere would stay at the site, or "".
func (p *planner) findWait(x *subject) Wait {
	if !x.rule.Shared() {
		return ""
	}
	anyone := &forecast.Client{Prefix: netip.PrefixFrom(netip.IPv4Unspecified(), 0)}
	answer := p.s.before.Resolve(forecast.Question{Name: string(x.owner), Type: x.typ}, anyone)
	stays := func(r forecast.Record) bool { return r.Member < 0 || !x.fates[r.Member].Noticed }
	if answer.Choice.Rule != x.rule || !answer.Choice.Stage.HasOwnRecords() || slices.ContainsFunc(answer.Records, stays) {
		return "" // no decision is due
	}
	if x.rule.Spec.ByHand {
		return ForCommand
	}
	if p.dark == nil { // the name servers keep running
		if active := x.Before.ActiveStep(x.rule); active.IsHeldBack() {
			return ForMajority
		}
		return ""
	}
	switch leader := p.dark.judgeLeader(x.Zone); {
	case x.rule.Traits().Writer:
		return ForWriter
	case p.dark.predictHearing(x.Zone).IsMinority():
		return ForMajority
	case x.rule.Spec.LeadSelf, leader == Survives, p.dark.decidesWithoutPrimary(x):
		return ""
	case leader == Unknown:
		return MaybeForPrimary
	}
	return ForPrimary
}

// listKept returns the site's MX or SRV hosts that stay in answers although they are found down.
func (x *subject) listKept(after *report.Census) (hosts []string) {
	if x.rule.Kind() != steer.Targets {
		return nil
	}
	for i, m := range x.Before.Members(x.rule, x.typ) {
		if x.fates[i].Noticed && (after.Unfiltered || slices.Contains(after.Kept, m.Host)) {
			hosts = append(hosts, m.Host)
		}
	}
	return hosts
}
