package steer

import (
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/ranking"
)

// maxListed limits the items of a list in a reason.
const maxListed = 4

// AppendReason describes the last choice for the query log, as key=value pairs that are each followed
// by a space. It allocates only if b is too small.
func (c *Chooser) AppendReason(b []byte, in *Inputs, r *Rule, t wire.Type, res *Result) []byte {
	f, bySite := familyFor(r, t) // MX and SRV records are not chosen by site
	x := reason{in: in, r: r, f: f, res: res}
	if bySite {
		b = x.appendSites(b)
	}
	b = appendPair(b, "policy=", r.PolicyName())
	if r.mapping != nil {
		b = appendPair(b, "map=", r.mapping.Name)
	}
	if r.pick != steertxt.PickRotate {
		b = appendPair(b, "pick=", r.PickName())
	}
	var order []SiteID
	if bySite && r.ranking != nil {
		var how ranking.Reach
		order, how, _ = r.ranking.Load().Order(in.Located(res), &c.scratch)
		switch {
		case order == nil || how.Unplaced:
			b = append(b, "located=no "...)
		case in.Resolver != nil && !res.ByResolver:
			b = append(b, "located=subnet "...)
		default:
			b = append(b, "located=source "...)
		}
	}
	// In a cascade no site is preferred, so none is skipped for another. A failover keeps its order.
	isSpread := res.IsSpread() && r.steps == nil
	if bySite && !isSpread {
		b = x.appendSkipped(b, order)
	}
	switch res.Widened {
	case Normal:
	case Restarted:
		b = appendPair(b, "widened=", StandsReturning.String())
	case Receiving:
		b = appendPair(b, "widened=", "deferring")
	default:
		b = appendPair(b, "widened=", StandsBusy.String())
	}
	if res.Stage != Normal {
		b = appendPair(b, "stage=", res.Stage.String())
	}
	return b
}

func appendPair(b []byte, key, value string) []byte {
	return append(append(append(b, key...), value...), ' ')
}

// reason explains a result after the fact, so that choosing costs nothing extra while the log is off.
type reason struct {
	in     *Inputs
	r      *Rule
	f      Family
	res    *Result
	listed int // items in the current list
}

// item starts an item of a list that is separated by commas. The caller appends the final space.
func (x *reason) item(b []byte, key, name string) []byte {
	if x.listed++; x.listed > 1 {
		b = b[:len(b)-1]
		key = ","
	}
	return append(append(b, key...), name...)
}

// picked yields the members in the answer.
func (x *reason) picked(yield func(int) bool) {
	if !x.res.Stage.HasOwnRecords() || (x.r.aliases && x.res.Pick == nil) {
		return
	}
	for i := 0; x.res.Pick == nil && i < len(x.r.family[x.f].members); i++ {
		if !yield(i) {
			return
		}
	}
	for _, i := range x.res.Pick {
		if !yield(int(i)) {
			return
		}
	}
}

func (x *reason) appendSites(b []byte) []byte {
	if name := x.in.SiteName(x.r, x.res.Site); name != "" && x.res.Stage.HasOwnRecords() {
		return appendPair(b, "site=", name)
	}
	var seen [maxListed]SiteID
	for i := range x.picked {
		if s := x.r.family[x.f].members[i].site; s != NoSite && x.listed < maxListed && !slices.Contains(seen[:x.listed], s) {
			seen[x.listed] = s
			b = append(x.item(b, "site=", x.in.SiteName(x.r, s)), ' ')
		}
	}
	return b
}

// appendSkipped lists the sites or failover steps that come before the chosen one.
func (x *reason) appendSkipped(b []byte, order []SiteID) []byte {
	r := x.r
	x.listed = 0
	for i := range r.steps {
		if x.listed == maxListed || x.chose(&r.steps[i]) {
			break
		}
		b = appendPair(x.item(b, "skipped=", r.steps[i].name), ":", x.whyNot(&r.steps[i]))
	}
	if order == nil && r.steps == nil && r.def != NoSite {
		order = []SiteID{r.def} // a client of unknown location tries the default site first
	}
	for i := range order {
		sites := r.mapping.Parts(order[i])
		if sites == nil {
			sites = order[i : i+1]
		}
		if slices.ContainsFunc(sites, x.choseSite) {
			break
		}
		for _, s := range sites[:min(len(sites), maxListed-x.listed)] {
			b = appendPair(x.item(b, "skipped=", x.in.SiteName(r, s)), ":", x.whyNotSite(s))
		}
	}
	return b
}

func (x *reason) choseSite(s SiteID) bool {
	if x.res.Site != NoSite && x.res.Stage.HasOwnRecords() {
		return s == x.res.Site
	}
	for i := range x.picked {
		if x.r.family[x.f].members[i].site == s {
			return true
		}
	}
	return false
}

func (x *reason) chose(s *step) bool {
	for i := range s.parts {
		if x.chose(&s.parts[i]) {
			return true
		}
	}
	if s.site != NoSite {
		return x.choseSite(s.site)
	}
	for i := range x.picked {
		if i == s.record[x.f] {
			return true
		}
	}
	return false
}

// whyNot returns why a failover step was skipped.
func (x *reason) whyNot(s *step) string {
	if s.parts != nil {
		return x.whyNotParts(s)
	}
	return x.whyNotSingle(s)
}

// whyNotSingle is whyNot for a site, node or address. If it were recursive, queries would allocate.
func (x *reason) whyNotSingle(s *step) string {
	switch {
	case s.site != NoSite:
		return x.whyNotSite(s.site)
	case s.record[x.f] < 0:
		return "no-record"
	}
	for f, i := range s.record {
		if i < 0 {
			continue
		}
		if why := x.whyNone(Family(f), []uint16{uint16(i)}); why != "" {
			return why
		}
	}
	return "standby"
}

// whyNotParts is whyNot for a step such as a+b. The first part of each address family speaks for it.
func (x *reason) whyNotParts(s *step) string {
	if !x.r.holdsFamily(s, x.f) {
		return "no-record"
	}
	for _, f := range [families]Family{x.f, 1 - x.f} {
		first := slices.IndexFunc(s.parts, func(part step) bool { return x.r.holdsFamily(&part, f) })
		if first < 0 {
			continue
		}
		inFamily := reason{in: x.in, r: x.r, f: f, res: x.res}
		if why := inFamily.whyNotSingle(&s.parts[first]); why != "standby" {
			return why
		}
	}
	return "standby"
}

func (x *reason) whyNotSite(s SiteID) string {
	switch why := x.whyNone(x.f, x.r.family[x.f].bySite[s].members); {
	case why != "":
		return why
	case !x.r.up(x.in, s, x.f, Normal, nil):
		return "below-floor"
	case x.in.avoidsFlaky(x.r) && !x.r.up(x.in, s, x.f, x.r.stageAt(x.in, s, pass{stage: Steady}), nil):
		return StandsFlaky.String() // in the other address family
	case x.r.spread == nil || x.r.active(x.in) >= 0:
		return "standby"
	}
	return "full"
}

// whyNone returns the best standing among the members, or "" if one of them is eligible and steady.
func (x *reason) whyNone(f Family, members []uint16) string {
	if len(members) == 0 {
		return "no-record"
	}
	answers := x.res.Stage
	if x.res.Confined {
		answers = Normal // a standing holds for the whole name, and its other clients get live records
	}
	best := StandsDrained
	for _, i := range members {
		m := &x.r.family[f].members[i]
		standing := x.r.findStanding(x.in, m, answers)
		if standing <= StandsUnknown && x.r.eligible(x.in, m, Normal) == Eligible {
			return ""
		}
		best = min(best, standing)
	}
	return best.String()
}
