package steer_test

import (
	"math"
	"net/netip"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// The oracle is a naive implementation of the choice of addresses, on the model's plain lists. It checks the fast
// paths: precomputed lists, cached rankings and scopes. Whether an answer is right is for spec_test.go to say.

// outcome is the result that the oracle expects.
type outcome struct {
	stage      steer.Stage
	site       string // "" for none or several
	scope      int
	candidates []netip.Addr // in zone order
	count      int          // how many candidates are returned
}

// level determines which records count as live.
type level int

const (
	asIs      level = iota
	asPartly        // one real server, or the record's own address, is enough
	asReached       // the same, and a target that some name server reaches is up
	asLast          // the last live records, unless drained
	asIfLive
	asIfUndrained
)

// nodeOf returns the label of an address's node, or "" if it has none.
func (m *model) nodeOf(a netip.Addr) string {
	for label, n := range m.nodes {
		if slices.Contains(n.Addrs, a) {
			return label
		}
	}
	return ""
}

// ownSiteOf returns the label of an address's site, from its node's site= or else the longest prefix.
func (m *model) ownSiteOf(a netip.Addr) string {
	if n := m.nodeOf(a); n != "" && m.nodes[n].Site != "" {
		return m.nodes[n].Site
	}
	best, bits := "", -1
	for label, s := range m.sites {
		for _, net := range s.Nets {
			if net.Contains(a) && net.Bits() > bits {
				best, bits = label, net.Bits()
			}
		}
	}
	return best
}

// siteOf is like ownSiteOf, but an IPv6 address without a site is where its node's IPv4 address is.
func (m *model) siteOf(a netip.Addr) string {
	best := m.ownSiteOf(a)
	if n := m.nodeOf(a); best == "" && n != "" && a.Is6() {
		if i := slices.IndexFunc(m.nodes[n].Addrs, netip.Addr.Is4); i >= 0 {
			return m.siteOf(m.nodes[n].Addrs[i])
		}
	}
	return best
}

func (m *model) isDrained(a netip.Addr) bool {
	n, s := m.nodeOf(a), m.siteOf(a)
	return n != "" && (m.nodes[n].Drain || m.drained[n]) || s != "" && (m.sites[s].Drain || m.drained[s]) || m.agentDrains(a)
}

// isLive reports whether each check has enough targets that are or may be up. If joining is set,
// new targets count too.
func (m *model) isLive(a netip.Addr, joining bool) bool { return m.isLiveAt(a, asIs, joining) }

func (m *model) isLiveAt(a netip.Addr, l level, joining bool) bool {
	node := m.nodes[m.nodeOf(a)]
	probes, need := m.probesOf(a)
	if l > asIs {
		need = 1
	}
	if l > asIs && len(node.Probes) == 0 {
		probes = []netip.Addr{a}
	}
	verdict := func(p netip.Addr, check string) health.State {
		if l == asReached && m.reached[probed{p, check}] {
			return health.Up
		}
		return m.verdict[probed{p, check}]
	}
	for _, check := range m.steer.Check {
		fit := 0
		for _, p := range probes {
			switch v := verdict(p, check); {
			case v == health.Up:
				fit++
			// Adding an address to a node must not take the node down.
			case v == health.Unknown, v == health.Joining && (joining || p != a && len(node.Probes) == 0):
				if m.checks[check].Role != steertxt.RoleWritable {
					fit++
				}
			}
		}
		own := verdict(a, check)
		if fit < need || (m.probesItself(a, check) && (own == health.Down || (own == health.Joining && !joining))) {
			return false
		}
	}
	return true
}

// probesItself reports whether a virtual address must pass a check besides its real servers.
func (m *model) probesItself(a netip.Addr, check string) bool {
	return m.nodes[m.nodeOf(a)].ProbeAddr && m.checks[check].Type != steertxt.CheckAgent
}

func (m *model) eligible(a netip.Addr, l level) bool {
	if l >= asLast && m.neverHadWriter() && m.isSurelyNot(a) {
		return false
	}
	switch l {
	case asIs, asPartly, asReached:
		return !m.isDrained(a) && m.isLiveAt(a, l, false)
	case asLast:
		return !m.isDrained(a) && slices.Contains(m.kept, a)
	case asIfLive:
		return !m.isDrained(a)
	}
	return true
}

// neverHadWriter reports whether the policy needs a writer but has never seen one.
func (m *model) neverHadWriter() bool {
	return m.steer.Policy == steertxt.PolicyFailover && m.writers() && m.active < 0
}

// isSurelyNot reports whether any check has too many targets down.
func (m *model) isSurelyNot(a netip.Addr) bool {
	probes, need := m.probesOf(a)
	return slices.ContainsFunc(m.steer.Check, func(check string) bool {
		maybe := 0
		for _, p := range probes {
			v := m.verdict[probed{p, check}]
			if v != health.Down {
				maybe++
			}
		}
		return maybe < need || (m.probesItself(a, check) && m.verdict[probed{a, check}] == health.Down)
	})
}

// probesOf returns the addresses probed for a, and how many must be live. A node's addresses go up
// and down together.
func (m *model) probesOf(a netip.Addr) (probes []netip.Addr, need int) {
	if n := m.nodeOf(a); n != "" {
		if len(m.nodes[n].Probes) > 0 {
			return m.nodes[n].Probes, m.nodes[n].Need
		}
		return m.nodes[n].Addrs, len(m.nodes[n].Addrs)
	}
	return []netip.Addr{a}, 1
}

// at returns the owner's addresses of one family at a site.
func (m *model) at(f int, site string) (out []netip.Addr) {
	for _, a := range m.addrs[f] {
		if m.siteOf(a) == site {
			out = append(out, a)
		}
	}
	return out
}

// counts reports whether a counts towards its site's floor, which it does even before its first
// verdict.
func (m *model) counts(a netip.Addr, l level) bool {
	return m.eligible(a, l) || l == asIs && !m.isDrained(a) && m.isLive(a, true)
}

func (m *model) these(addrs []netip.Addr, l level) (out []netip.Addr) {
	for _, a := range addrs {
		if m.eligible(a, l) {
			out = append(out, a)
		}
	}
	return out
}

// isUp reports whether the site meets its floor in each of its address families.
func (m *model) isUp(site string, l level) bool {
	for f := range m.addrs {
		held := m.at(f, site)
		floor := 1
		switch n := m.steer.Floor; {
		case n.Percent > 0:
			floor = int(math.Ceil(float64(len(held)) * float64(n.Percent) / 100))
		case n.Count > 0:
			floor = n.Count
		}
		if !slices.ContainsFunc(held, func(a netip.Addr) bool { return m.ownSiteOf(a) != "" }) {
			floor = 1
		}
		fit := 0
		for _, a := range held {
			if m.counts(a, l) {
				fit++
			}
		}
		if len(held) > 0 && fit < max(floor, 1) {
			return false
		}
	}
	return true
}

// pass configures one attempt to find candidates.
type pass struct {
	stage  steer.Stage
	level  level
	floors bool
	spread bool // sites and nodes may shed clients
}

// choose runs the full selection for client a. An invalid address means that there is no client.
func (m *model) choose(f int, a netip.Addr) outcome {
	if m.steer.Policy == steertxt.PolicyFailover {
		o := m.failover(f)
		if o.candidates != nil {
			o = m.counted(f, a, o)
		}
		return o
	}
	var order []string
	scope, only := 0, false
	if m.steer.Policy == steertxt.PolicyNearest && a.IsValid() {
		order, only = m.order(a)
		scope = m.scope(a, m.nearKey)
	}
	try := func(passes ...pass) (outcome, bool) {
		for _, p := range passes {
			site, found, beyond := m.run(f, a, p, order, only)
			if beyond {
				scope = m.scope(a, m.placeKey)
			}
			if len(found) > 0 {
				return m.counted(f, a, outcome{stage: p.stage, site: site, scope: scope, candidates: found}), true
			}
		}
		return outcome{}, false
	}
	if o, ok := try(pass{steer.Normal, asIs, true, a.IsValid()}, pass{steer.BelowFloor, asIs, false, a.IsValid()}); ok {
		return o
	}
	if o, ok := try(m.evidence()...); ok {
		return o
	}
	// An answer that other clients do not get keeps its scope, and is never NODATA.
	own := outcome{stage: steer.Confined, scope: scope}
	if m.spreads() {
		own.scope = max(scope, map[bool]int{true: 24, false: 56}[a.Is4()])
	}
	alone := only && len(m.these(m.addrs[f], asPartly)) > 0
	switch m.steer.Empty {
	case steertxt.EmptyNone:
		if alone {
			return own
		}
		return outcome{stage: steer.Nothing}
	case steertxt.EmptyAddress, steertxt.EmptyHost:
		if f == 1 && m.servesIPv4(a, order, only) {
			if !alone {
				return outcome{stage: steer.Nothing}
			}
			if o, ok := try(m.withoutHealth()...); ok {
				return o
			}
		}
		if own.stage = steer.LastResort; alone || (only && len(m.these(m.addrs[0], asPartly)) > 0) {
			return own
		}
		return outcome{stage: steer.LastResort}
	}
	if m.holds(f) {
		if o, ok := try(pass{steer.Held, asLast, false, false}); ok {
			return o
		}
	}
	o, ok := try(m.withoutHealth()...)
	if !ok {
		return own
	}
	return o
}

// servesIPv4 reports whether a client has a working IPv4 address.
func (m *model) servesIPv4(a netip.Addr, order []string, only bool) bool {
	_, found, _ := m.run(0, a, pass{steer.PartlyLive, asPartly, false, false}, order, only)
	return found != nil
}

// withoutHealth returns the passes for when nothing works.
func (m *model) withoutHealth() []pass {
	return []pass{
		{steer.AsIfLive, asIfLive, true, false},
		{steer.AsIfLive, asIfLive, false, false},
		{steer.AsIfUndrained, asIfUndrained, true, false},
		{steer.AsIfUndrained, asIfUndrained, false, false},
	}
}

// evidence returns the passes for when nothing is live, which come before empty=.
func (m *model) evidence() []pass {
	passes := []pass{{steer.PartlyLive, asPartly, false, false}}
	if m.steer.Empty == steertxt.EmptyAll || m.steer.Empty == steertxt.EmptyHold {
		passes = append(passes, pass{steer.Reached, asReached, false, false})
	}
	return passes
}

// holds reports whether empty=hold remembers any record of the family.
func (m *model) holds(f int) bool {
	return m.steer.Empty == steertxt.EmptyHold &&
		slices.ContainsFunc(m.kept, func(a netip.Addr) bool { return slices.Contains(m.addrs[f], a) })
}

// stepHas reports whether a failover step has a record of the family.
func (m *model) stepHas(f int, what string) bool {
	if parts := steertxt.Parts(what); len(parts) > 1 {
		return slices.ContainsFunc(parts, func(part string) bool { return m.stepHas(f, part) })
	}
	if _, ok := m.sites[what]; ok {
		return len(m.at(f, what)) > 0
	}
	return m.recordOf(f, what).IsValid()
}

// counted applies answers= and narrows the scope for sticky picks.
func (m *model) counted(f int, a netip.Addr, o outcome) outcome {
	o.count = len(o.candidates)
	if m.answers() > 0 {
		o.count = min(o.count, m.answers())
	}
	if a.IsValid() && (m.spreads() || m.steer.Pick == steertxt.PickSticky && len(m.addrs[f]) > 1) {
		o.scope = max(o.scope, map[bool]int{true: 24, false: 56}[a.Is4()])
	}
	return o
}

// nearSteps is how many steps of an order determine its scope.
const nearSteps = 8

// run finds the candidates of one pass. beyond is set if the first steps had none, but more follow.
func (m *model) run(f int, a netip.Addr, p pass, order []string, only bool) (site string, found []netip.Addr, beyond bool) {
	if order == nil {
		site, found = m.everywhere(f, a, p)
		return site, found, false
	}
	var passed []string
	for i, step := range order {
		sites := steertxt.Parts(step)
		for _, s := range sites {
			given := m.siteGives(f, s, p)
			if given != nil && p.spread {
				if given = m.admits(a, s, given); given == nil {
					passed = append(passed, s)
				}
			}
			found = append(found, given...)
		}
		if found != nil && len(sites) > 1 {
			return "", m.inZoneOrder(f, found), i >= nearSteps
		} else if found != nil {
			return step, found, i >= nearSteps
		}
	}
	beyond = len(order) > nearSteps
	switch {
	case passed != nil:
		s := m.overflowed(a, passed)
		return s, m.remaining(f, a, m.siteGives(f, s, p)), beyond
	case only:
		return "", nil, beyond
	}
	return "", m.these(m.at(f, ""), p.level), beyond
}

func (m *model) inZoneOrder(f int, list []netip.Addr) (out []netip.Addr) {
	for _, a := range m.addrs[f] {
		if slices.Contains(list, a) {
			out = append(out, a)
		}
	}
	return out
}

// siteGives returns a site's eligible records, if the site is up.
func (m *model) siteGives(f int, site string, p pass) []netip.Addr {
	if p.floors && !m.isUp(site, p.level) {
		return nil
	}
	return m.these(m.at(f, site), p.level)
}

func (m *model) everywhere(f int, a netip.Addr, p pass) (site string, found []netip.Addr) {
	if d := m.steer.Default; d != "" && a.IsValid() {
		found := m.siteGives(f, d, p)
		if found != nil && p.spread {
			found = m.admits(a, d, found)
		}
		if found != nil {
			return d, found
		}
	}
	client := a
	for _, a := range m.these(m.addrs[f], p.level) {
		s := m.siteOf(a)
		// Without a floor, records are eligible regardless of the state of their site.
		if p.floors && m.steer.Floor != (steertxt.Floor{}) && s != "" && !m.isUp(s, p.level) {
			continue
		}
		found = append(found, a)
	}
	if p.spread {
		var kept []netip.Addr
		for _, x := range found {
			kept = append(kept, m.admits(client, m.siteOf(x), []netip.Addr{x})...)
		}
		if kept == nil {
			kept = m.remaining(f, client, found)
		}
		return "", kept
	}
	return "", found
}

// answers returns the most addresses that an answer may have, or 0 for no limit.
func (m *model) answers() int {
	if m.steer.Answers == 0 && m.steer.Pick != steertxt.PickRotate {
		return 1
	}
	return m.steer.Answers
}
