package steer_test

import (
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/dns/steertxt"
	"geodns/internal/steer"
)

// failover finds the active step using both families, then returns its records of family f.
func (m *model) failover(f int) outcome {
	steps := slices.Clone(m.steer.Order)
	if m.active >= 0 {
		steps = append([]string{steps[m.active]}, steps...)
	}
	apart := m.apart()
	if m.writers() || m.forced && (!apart || m.stepHas(f, steps[0])) {
		steps = steps[:1] // any other step could be a second writer
	}
	revives := m.forced || m.steer.Empty == steertxt.EmptyAll || m.steer.Empty == steertxt.EmptyHold
	live := []pass{{steer.Normal, asIs, true, false}, {steer.BelowFloor, asIs, false, false}}
	works := func(f int, l level, steps ...string) bool {
		return slices.ContainsFunc(steps, func(what string) bool { _, found := m.stepGives(f, what, pass{level: l}); return found != nil })
	}
	borrows := false
	for _, p := range slices.Concat(live, m.evidence(), m.withoutHealth()) {
		if p.level >= asLast && !revives {
			if m.steer.Empty == steertxt.EmptyNone || (f == 1 && works(0, asPartly, steps...)) {
				return outcome{stage: steer.Nothing}
			}
			return outcome{stage: steer.LastResort}
		}
		borrows = borrows && p.level < asLast
		for _, what := range steps {
			site, own := m.stepGives(f, what, p)
			_, other := m.stepGives(1-f, what, p)
			if own == nil && (other == nil || apart || borrows) {
				continue
			}
			meantForIPv4 := f == 1 && !m.stepExpects(f, what)
			leftToEmpty := f == 0 && !revives && !m.writers() && m.stepHas(f, what)
			if own == nil && (leftToEmpty || (!meantForIPv4 && works(f, asReached, steps...))) {
				borrows = true
				continue
			}
			if own == nil && revives && !m.writers() {
				// The family may be unreachable from this server only.
				p = pass{steer.AsIfLive, asIfLive, false, false}
				site, own = m.stepGives(f, what, p)
			}
			if own == nil {
				return outcome{stage: steer.OtherFamily}
			}
			return outcome{stage: p.stage, site: site, candidates: own}
		}
	}
	if m.neverHadWriter() && m.stepHas(f, m.steer.Order[0]) {
		return outcome{stage: steer.NoWriter}
	}
	return outcome{stage: steer.Nothing}
}

// apart reports whether every step is a single address, in which case each family has its own
// order.
func (m *model) apart() bool {
	return !m.writers() && len(m.addrs[0]) > 0 && len(m.addrs[1]) > 0 && !slices.ContainsFunc(m.steer.Order, func(what string) bool {
		return slices.ContainsFunc(steertxt.Parts(what), func(part string) bool { _, site := m.sites[part]; return site }) || m.stepHas(0, what) && m.stepHas(1, what)
	})
}

// stepGives returns a step's eligible records of one family.
func (m *model) stepGives(f int, what string, p pass) (site string, found []netip.Addr) {
	if parts := steertxt.Parts(what); len(parts) > 1 {
		var others []netip.Addr
		for _, part := range parts {
			_, given := m.stepGives(f, part, p)
			found = append(found, given...)
			_, given = m.stepGives(1-f, part, p)
			others = append(others, given...)
		}
		awaits := func(part string) bool {
			_, given := m.stepGives(f, part, p)
			return given != nil && m.stepHas(1-f, part)
		}
		if p.floors && others == nil && m.stepExpects(1-f, what) && !slices.ContainsFunc(parts, awaits) {
			return "", nil
		}
		return "", m.inZoneOrder(f, found)
	}
	if _, ok := m.sites[what]; ok {
		return what, m.siteGives(f, what, p)
	}
	own, other := m.recordOf(f, what), m.recordOf(1-f, what)
	if !own.IsValid() || !m.eligible(own, p.level) || p.floors && other.IsValid() && !m.counts(other, p.level) {
		return "", nil
	}
	return m.siteOf(own), []netip.Addr{own}
}

// stepExpects reports whether a step has a record of one family that does not await its first verdict.
func (m *model) stepExpects(f int, what string) bool {
	established := func(a netip.Addr) bool { return a.IsValid() && (m.eligible(a, asIs) || !m.counts(a, asIs)) }
	return slices.ContainsFunc(steertxt.Parts(what), func(part string) bool {
		if _, ok := m.sites[part]; ok {
			return slices.ContainsFunc(m.at(f, part), established)
		}
		return established(m.recordOf(f, part))
	})
}

// picksJoiningStep reports whether a step has all picked records of the family, and a record that awaits its first verdict.
func (m *model) picksJoiningStep(f int, what string, pick []uint16) bool {
	own := m.stepRecords(f, what)
	picked := m.addrs[f] // without a pick, the answer has all records
	if pick != nil {
		picked = lists.Map(pick, func(i uint16) netip.Addr { return m.addrs[f][i] })
	}
	isForeign := func(a netip.Addr) bool { return !slices.Contains(own, a) }
	awaits := func(a netip.Addr) bool { return m.counts(a, asIs) && !m.eligible(a, asIs) }
	return !slices.ContainsFunc(picked, isForeign) && slices.ContainsFunc(slices.Concat(own, m.stepRecords(1-f, what)), awaits)
}

// stepRecords returns a step's records of the family, whatever their health.
func (m *model) stepRecords(f int, what string) (records []netip.Addr) {
	for _, part := range steertxt.Parts(what) {
		if _, ok := m.sites[part]; ok {
			records = append(records, m.at(f, part)...)
		} else if a := m.recordOf(f, part); a.IsValid() {
			records = append(records, a)
		}
	}
	return records
}

// writers reports whether the policy has a check with role=writable.
func (m *model) writers() bool {
	return slices.ContainsFunc(m.steer.Check, func(check string) bool { return m.checks[check].Role == steertxt.RoleWritable })
}

// recordOf returns the record for a step that is a node or an address.
func (m *model) recordOf(f int, what string) netip.Addr {
	for _, a := range m.addrs[f] {
		if a.String() == what || m.nodeOf(a) == what {
			return a
		}
	}
	// An address of the other family stands for its node, unless the order has addresses of this family too.
	other, err := netip.ParseAddr(what)
	ofFamily := func(part string) bool {
		a, err := netip.ParseAddr(part)
		return err == nil && int(steer.FamilyOfAddr(a)) == f
	}
	if err == nil && m.nodeOf(other) != "" && !slices.ContainsFunc(steertxt.Parts(strings.Join(m.steer.Order, "+")), ofFamily) {
		return m.recordOf(f, m.nodeOf(other))
	}
	return netip.Addr{}
}
