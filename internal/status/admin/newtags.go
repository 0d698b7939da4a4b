package admin

import (
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/fleet"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// newTag is a steering tag that older releases ignore.
type newTag struct {
	text      string
	release   string // the first that knows the tag
	harm      string // what an older server does
	isIgnored func(*fleet.Server) bool
	isUsed    func(*steer.Program) bool
}

// unknownTags warns while a zone has a tag that a server of the fleet ignores.
func unknownTags(servers []fleet.Server, snap *snapshot.Snapshot) []problem.Problem {
	byHand := newTag{
		text: "failover=manual", release: "1.6", harm: "may move clients by itself",
		isIgnored: func(s *fleet.Server) bool { return s.IgnoresByHand },
		isUsed:    (*steer.Program).HasManualFailover,
	}
	mail := newTag{
		text: "mail=yes", release: "1.7", harm: "keeps answering with nodes that refuse mail",
		isIgnored: func(s *fleet.Server) bool { return s.IgnoresMail },
		isUsed:    (*steer.Program).HasMailCheck,
	}
	return slices.Concat(byHand.findProblems(servers, snap), mail.findProblems(servers, snap))
}

func (tag *newTag) findProblems(servers []fleet.Server, snap *snapshot.Snapshot) []problem.Problem {
	var old, zones []string
	for i := range servers {
		if tag.isIgnored(&servers[i]) {
			old = append(old, humanize.Text(servers[i].Name))
		}
	}
	if old == nil {
		return nil
	}
	for s := range snap.Zones.Each {
		if tag.isUsed(s.Program()) {
			zones = append(zones, wire.NameString(s.Apex()))
		}
	}
	if zones == nil {
		return nil
	}
	slices.Sort(zones)
	names := humanize.List(old, maxInNote)
	return []problem.Problem{{
		Code: problem.FleetTagUnknown, Remedy: "upgrade geodns on " + names + " to " + tag.release + " or later",
		Text: "the release on " + names + " does not know " + tag.text + " in " + humanize.List(zones, maxInNote) +
			", so it " + tag.harm + ", and refuses zone files with that tag",
	}}
}
