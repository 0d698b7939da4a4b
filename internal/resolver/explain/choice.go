package explain

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/resolver"
	"geodns/internal/steer"
	"geodns/internal/steer/ranking"
	"geodns/internal/steer/report"
)

func (e *explainer) choice(c *resolver.Choice) Choice {
	r := c.Rule
	out := Choice{
		Owner: wire.NameString(c.Owner), Type: wire.TypeString(c.Type), Hint: c.Use == resolver.ForHint,
		Fallback: c.Use == resolver.ForLastResort,
		Record:   r.SteerName, Text: r.Spec.Tags.String(), Policy: r.PolicyName(), Pick: r.PickName(), Active: activeOf(c),
		Order: r.Spec.Order, MapName: r.Spec.Map,
		Stage: c.Result.Stage.String(), Site: c.Moment.SiteName(r, c.Result.Site), Ranking: []Ranked{},
		sites: sitesByLabel(c),
	}
	out.Widened = widenings[c.Result.Widened].name
	out.widenedWhy = widenings[c.Result.Widened].verdict
	if r.Spec.ByHand {
		out.manualStep = report.ActiveName(&c.Moment, r)
	}
	e.rank(c, &out)
	ch := chain{choice: c, m: &c.Moment, r: r, failure: e.asked.Failure, flaky: e.asked.Flaky, unpassed: e.asked.NeverPassed}
	ch.f, _ = steer.FamilyOf(c.Type)
	ch.only = out.Map != nil && out.Map.Only
	if r.Kind() == steer.Targets {
		out.Steps = ch.targets()
	} else {
		out.Steps = ch.addresses()
		out.bypassed = ch.bypassedStep()
		out.overIPv4 = ch.servedOverIPv4()
	}
	out.Votes, out.VotesAll = ch.votes(e.asked.Vote)
	out.Drawn = ch.drawn
	out.TTL = e.ttl(c)
	out.Scope = e.choiceScope(c)
	return out
}

// sitesByLabel returns the sites of a choice's policy, by label.
func sitesByLabel(c *resolver.Choice) map[string]steertxt.Site {
	sites := map[string]steertxt.Site{}
	for id := range steer.SiteID(c.Rule.Sites()) {
		s := c.Moment.Sites[c.Moment.SiteOf(c.Rule, id)]
		sites[s.Name] = s.Site
	}
	return sites
}

func activeOf(c *resolver.Choice) *Active {
	s := c.Moment.ActiveStep(c.Rule)
	if s.Step == "" {
		return nil
	}
	return &Active{Step: s.Step, Since: s.Since.UTC().Truncate(time.Second), Why: report.Why(&s), Next: report.SwitchCondition(c.Rule, &s)}
}

// rank fills in the site ranking for the client's location.
func (e *explainer) rank(c *resolver.Choice, out *Choice) {
	r := c.Rule
	if !r.Ranks() {
		out.RankingWhy = "policy=" + r.PolicyName() + " ignores client location"
		return
	}
	ranked := r.Rank(c.Moment.Located(&c.Result))
	for _, k := range ranked {
		s := c.Moment.Sites[c.Moment.SiteOf(r, k.Site)]
		one := Ranked{Site: s.Name, Zone: s.Zone, Step: k.Step + 1, By: k.Word, Basis: basisOf(&k)}
		if k.Measured {
			km := math.Round(10*k.Route.Straight) / 10 // round to 0.1 km; coordinates are no more precise
			one.Km = &km
			one.RouteKm = new(math.Round(10*k.Route.Km) / 10)
			one.By = cmp.Or(k.Word, "distance")
			one.Via = k.Route.Via
			one.Home = k.Route.Home
		}
		one.By = cmp.Or(one.By, "nothing")
		out.Ranking = append(out.Ranking, one)
	}
	out.RankingWhy = "by client location: matching sites first, then the nearest"
	if m, ok := r.Ranking().Match(r.Map(), c.Moment.Located(&c.Result)); ok {
		out.Map = &MapMatch{Name: m.Map, Record: m.Owner, Selector: m.Selector, Order: m.Order, Only: m.Only}
		out.RankingWhy = "by the map's order, then the nearest"
		if m.Only {
			out.RankingWhy = "by the map's order; no other site is used (only=yes)"
		}
		return
	} else if r.Spec.Map != "" {
		out.RankingWhy = "no record of map " + r.Spec.Map + " matches the client: the nearest site first"
	}
	if len(ranked) == 0 {
		out.RankingWhy = "the client location is unknown and there is no default site, so all sites are used"
		if len(r.Spec.CNAMEs) > 0 {
			out.RankingWhy = "the client location is unknown and there is no default site, so no site is chosen"
		}
		if d := c.Moment.SiteName(r, r.Default()); d != "" {
			out.RankingWhy = "the client location is unknown; using default=" + d
		}
	}
}

func basisOf(k *ranking.Ranked) Basis {
	switch {
	case k.Mapped:
		return ByMap
	case k.Word != "":
		return ByTag
	case k.Measured:
		return ByDistance
	}
	return ByNothing
}

// ttl returns the answer's TTL and the reason for it.
func (e *explainer) ttl(c *resolver.Choice) TTL {
	switch c.Use {
	case resolver.ForHint:
		return TTL{Why: "the TTL of the record that contains the hints"}
	case resolver.ForLastResort:
		return TTL{Why: "the TTL of the answer that falls back to this host"}
	}
	sent := e.answered(c)
	switch {
	case e.reply.Rcode == wire.RcodeServFail:
		return TTL{Why: "SERVFAIL has no TTL"}
	case sent == nil && e.trace.Omitted != nil:
		return TTL{Why: "only the alias is returned"}
	case sent == nil:
		return TTL{Why: "the answer is empty; the SOA sets the negative caching TTL"}
	}
	t := TTL{Sent: true, Seconds: sent.TTL}
	spec := c.Rule.Spec
	switch {
	case spec.MaxTTL > 0:
		t.Why = fmt.Sprintf("the TTL from the zone, but at most %d, since the policy has no ttl=", spec.MaxTTL)
	case spec.TTLHigh == 0:
		t.Why = "the TTL from the zone, since the policy does not set one"
	case c.Result.Unsteady && spec.TTLLow != spec.TTLHigh:
		t.Why = fmt.Sprintf("the low end of ttl=%d-%d: node state changed recently", spec.TTLLow, spec.TTLHigh)
	case spec.TTLLow == spec.TTLHigh:
		t.Why = fmt.Sprintf("ttl=%d", spec.TTLHigh)
	default:
		t.Why = fmt.Sprintf("the high end of ttl=%d-%d: no recent changes", spec.TTLLow, spec.TTLHigh)
	}
	if c.Result.Stage == steer.LastResort {
		t.Why += ", or the fallback record's TTL if lower"
	}
	return t
}

// answered returns the RRset in the response that corresponds to steering choice c, or nil.
func (e *explainer) answered(c *resolver.Choice) *wire.Set {
	for i, s := range e.reply.Answer {
		owner := s.Owner
		if owner == nil {
			owner = e.query.Name.Bytes()
		}
		if s.Type == c.Type && wire.EqualFold(owner, c.Owner) {
			return &e.reply.Answer[i]
		}
	}
	return nil
}
