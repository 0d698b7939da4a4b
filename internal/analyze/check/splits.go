package check

import (
	"slices"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/geo/coverage"
	"geodns/internal/steer"
)

// maxSplitPolicies limits the policies whose splits are noted. geodns geo report shows any other.
const maxSplitPolicies = 3

// noteSplits says which countries the first different policies divide between sites.
func noteSplits(checks []*checker) (notes []string) {
	var regions coverage.Regions
	var seen []*steer.Ranking
	for _, c := range checks {
		p := compileWithRankings(c)
		if p == nil {
			continue
		}
		for _, r := range p.Rules() {
			if !r.Ranks() || slices.Contains(seen, r.Ranking()) {
				continue
			}
			if len(seen) == maxSplitPolicies {
				return notes
			}
			seen = append(seen, r.Ranking())
			if regions == nil {
				regions = coverage.RegionsOf(r.Ranking().Table)
			}
			weigh := func(code string) map[string]float64 { return weighSites(p, r, regions[code]) }
			for _, split := range coverage.DescribeSplits(weigh) {
				notes = append(notes, text(slices.Concat(r.Owner, p.Zone().Apex()))+": "+split)
			}
		}
	}
	return notes
}

// compileWithRankings returns nil unless the zone chooses among sites by place. The program that was compiled for
// advice ranks no sites.
func compileWithRankings(c *checker) *steer.Program {
	choosesSite := func(r *steer.Rule) bool { return r.Spec.Policy.Sequence() == steertxt.ByPlace && r.Sites() > 1 }
	advised := c.steering.program
	if advised == nil || advised.Rankings() == nil || !slices.ContainsFunc(advised.Rules(), choosesSite) {
		return nil
	}
	rankings := steer.NewRankings(advised.Rankings().Table)
	rankings.RankOnDemand()
	lender := func(apex wire.Domain) *zone.Zone { return c.steering.lenders[apex] }
	p, _ := steer.Compile(advised.Zone(), steer.Options{Rankings: rankings, With: lender}) // the problems are reported already
	return p
}

// weighSites returns the addresses of some regions, by the sites that they get while all nodes are up.
func weighSites(p *steer.Program, r *steer.Rule, regions []coverage.Region) map[string]float64 {
	if len(regions) < 2 {
		return nil
	}
	family, _ := steer.FamilyOf(r.TypeList()[0])
	allUp := p.AllUp()
	weights := map[string]float64{}
	for i := range regions {
		var sites []string
		step := 0
		for _, k := range r.RankAt(&regions[i].Place) {
			if sites != nil && k.Step != step {
				break
			}
			if live, _, floor := allUp.Floor(r, family, k.Site); live >= max(floor, 1) {
				sites = append(sites, p.SiteName(r, k.Site))
				step = k.Step
			}
		}
		if sites != nil {
			weights[strings.Join(sites, "+")] += regions[i].Addresses
		}
	}
	return weights
}
