package check

import (
	"maps"
	"slices"
	"strings"

	aliases "geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// aliasSources lets the aliases of one zone read the checked zones. Other hosts get stand-ins.
type aliasSources struct {
	reader *checker
	zones  *zoneSet
}

// Zone implements aliases.Sources.
func (s aliasSources) Zone(apex wire.Domain) (aliases.Source, bool) {
	if s.zones == nil || s.zones.zones[apex] == nil {
		return aliases.Source{}, false
	}
	c := s.zones.zones[apex]
	private := !s.zones.accessOf(c).Covers(s.zones.accessOf(s.reader))
	return aliases.Source{Zone: c.z.written, Private: private}, true
}

// Answer implements aliases.Sources.
func (aliasSources) Answer(host wire.Domain) (aliases.Answer, bool) {
	return aliases.StandIns(host), true
}

// Services implements aliases.Sources.
func (s aliasSources) Services() aliases.Services {
	if s.reader == nil {
		return aliases.Modelled(aliases.KeepAll)
	}
	return aliases.Modelled(s.reader.aliasMode())
}

// standInAliases gives a zone's aliases addresses, so that the rules for one zone see them as hosts.
func (z *zoneData) standInAliases() {
	z.written = z.zone
	if !aliases.Present(z.zone) {
		return
	}
	outcome := aliases.Expand(z.zone, nil, aliases.Owners(z.zone), aliasSources{})
	if expanded, err := z.zone.Apply(outcome.Changes); err == nil { // otherwise expandAliases reports it
		z.zone = expanded
	}
}

// expandAliases checks a zone's aliases against all zones, and leaves c.zone as the server would compile it.
func (zs *zoneSet) expandAliases(c *checker) {
	if !aliases.Present(c.zone) {
		return
	}
	outcome := aliases.Expand(c.zone, nil, aliases.Owners(c.zone), aliasSources{c, zs})
	expanded, problems := steer.Expanded(c.zone, outcome)
	for i := range problems {
		if p := &problems[i]; p.Rule == aliases.RuleInService {
			c.addFollowerProblem(p)
		} else if !c.broken || !p.Warning {
			c.addSteeringProblem(p)
		}
	}
	c.aliasUse = aliasUse{names: aliases.Namer(slices.Collect(maps.Keys(outcome.Outside))), failed: expanded == nil}
	if expanded != nil {
		c.zone = expanded
		for _, owner := range outcome.Owners {
			zs.aliasTTL(c, []byte(owner))
		}
	}
}

// aliasUse is what the later rules need to know of a zone's aliases.
type aliasUse struct {
	names  *strings.Replacer // puts hosts in the place of their stand-ins; nil without aliases
	failed bool
}

// atAlias moves a problem about the addresses of an alias to its ALIAS record, and names its targets.
func (c *checker) atAlias(p *steer.Problem) {
	if c.aliasUse.names == nil || !wire.Below(p.Owner, c.z.apex) {
		return
	}
	p.Text = c.aliasUse.names.Replace(p.Text)
	record := slices.Concat(p.Owner[:len(p.Owner)-len(c.z.apex)], []byte(steertxt.AliasLabels), c.z.apex)
	if c.places.Knows(record) {
		p.Owner, p.Data = record, nil
	}
}
