package report

import (
	"slices"

	"geodns/internal/steer"
)

// Judge returns the standing of a record, or of an address of its host, and whether it is live. The policy chooses among
// the live records. Others are answered only if some clients have nothing better: see Stage, Kept and Stranded.
func (c *Census) Judge(x *steer.Member) (standing steer.Standing, live bool) {
	standing = x.Standing(c.Stage)
	switch {
	case standing.Widens(), standing == steer.StandsUp:
		return standing, true
	case standing == steer.StandsFlaky && slices.Contains(c.avoided, x.Name()):
		return standing, false
	}
	return standing, x.At(liveAt(c.Stage)) == steer.Eligible
}

// Dead reports whether the name has no usable record, at least for the clients of an only=yes.
func (c *Census) Dead() bool {
	switch {
	case c.ServesDespiteDrain:
		return false
	case c.Writer && c.Stage == steer.AsIfUndrained:
		return false // a drained writer serves until another takes over
	case c.Writer && c.Stage == steer.AsIfLive && c.unknown+c.Drained == c.All:
		return false // without probes the writer is unknown, not down
	case c.Stage == steer.OtherFamily:
		return c.LostFamily && !c.Writer // a writer that works in one family is still the writer
	}
	return (!c.Stage.IsLive() && !c.Spread) || c.Stranded != nil
}

// Whole reports whether all expected records are up and steady, and clients get their usual answers.
func (c *Census) Whole() bool {
	if c.Spread || c.Dead() || (c.Stage != steer.Normal && c.Stage != steer.OtherFamily) {
		return false
	}
	return c.AllSteady() || (c.Writer && c.Up == 1)
}

// listAvoided returns the flaky records that no client gets, and the addresses of such hosts. hosts holds the candidates
// of an MX or SRV answer.
func (c *Census) listAvoided(ch *steer.Chooser, m *steer.Inputs, r *steer.Rule, members []steer.Member, hosts []uint16) (names []string) {
	if !c.Stage.IsLive() && !c.Spread {
		return nil // a flaky standby is what a failover could still switch to
	}
	f, _ := steer.FamilyOf(c.Type)
	for i := range members {
		x := &members[i]
		if !x.Flaky() || slices.Contains(hosts, uint16(i)) {
			continue
		}
		if r.Kind() != steer.Targets && isCandidate(ch, *m, r, f, uint16(i)) {
			continue
		}
		names = append(names, x.Name())
		for _, a := range x.Addresses() {
			names = append(names, a.Name())
		}
	}
	return names
}

// isCandidate reports whether record i can go to a client of unknown location, to one that prefers the record's site,
// or to one that only=yes keeps there.
func isCandidate(c *steer.Chooser, m steer.Inputs, r *steer.Rule, f steer.Family, i uint16) bool {
	m.NoClient = false
	home := m.Member(r, f, int(i)).SiteID
	if slices.Contains(c.Candidates(&m, r, f, nil, false), i) {
		return true
	}
	if !r.Ranks() || home == steer.NoSite {
		return false
	}
	isGivenAmong := func(sites []steer.SiteID, only bool) bool {
		at := slices.Index(sites, home)
		return at >= 0 && slices.Contains(c.Candidates(&m, r, f, slices.Concat(sites[at:], sites[:at]), only), i)
	}
	if r.Confines() && slices.ContainsFunc(r.Map().Confined, func(sites []steer.SiteID) bool { return isGivenAmong(sites, true) }) {
		return true
	}
	all := make([]steer.SiteID, r.Sites())
	for s := range all {
		all[s] = steer.SiteID(s)
	}
	return isGivenAmong(all, false)
}
