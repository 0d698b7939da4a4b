package drill

import (
	"slices"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/world"
)

// scene models the served zones before and after a site outage. It works on copies of the steering
// and health state, so real answers are unaffected.
type scene struct {
	site          Site
	zones         []*stage
	of            map[*steer.Program]*stage
	before, after *health.Verdicts
	targets       int // number of targets in the outage
	unaffected    int // number of steered RRsets with no record at the site
}

// stage holds one zone's steering before and after the outage.
type stage struct {
	served        *world.Served
	before, after *steer.LiveProgram
	loss          *steer.Loss
}

// newScene models an outage of the site. If all is true, it includes unaffected zones.
func newScene(w *Input, site Site, all bool) (*scene, error) {
	s := &scene{site: site, of: map[*steer.Program]*stage{}}
	var before, after []health.State
	var troubled, alarmed []bool
	var requests []health.AgentRequest
	w.World.Zones.Each(func(z *world.Served) bool {
		if z.Steering == nil || z.Zone == nil {
			return true
		}
		loss := z.Steering.CutOff(site.covers, w.refused)
		if !loss.Any() && !all {
			s.unaffected += countTypes(z.Steering.Program)
			return true
		}
		b := *z.Steering
		b.Slots = nil
		for i, away := range loss.Targets {
			state, trouble := health.Up, false // when planning from files, every target is live
			if z.Steering.Slots != nil {
				slot := z.Steering.Slots[i]
				state, trouble = w.World.Verdicts.State(slot), w.World.Verdicts.Troubled(slot)
				if v := w.World.Verdicts; v.Drained(slot) || v.Share(slot) < health.WholeShare {
					requests = append(requests, health.AgentRequest{Slot: uint32(len(before)), Drain: v.Drained(slot), Share: v.Share(slot)})
				}
			}
			b.Slots = append(b.Slots, uint32(len(before)))
			before, troubled = append(before, state), append(troubled, trouble)
			if away {
				state, trouble = health.Down, true
				s.targets++
			}
			after, alarmed = append(after, state), append(alarmed, trouble)
		}
		a := b
		st := &stage{served: z, before: &b, after: &a, loss: loss}
		s.zones = append(s.zones, st)
		s.of[b.Program] = st
		return true
	})
	s.before = health.NewVerdicts(before, troubled).WithAgentRequests(requests)
	s.after = health.NewVerdicts(after, alarmed).WithAgentRequests(requests)
	for _, st := range s.zones {
		if st.before.Remembers() {
			st.after.Lose(s.before, s.after, w.Now)
		}
	}
	slices.SortFunc(s.zones, func(a, b *stage) int { return wire.CompareNames(a.served.Apex(), b.served.Apex()) })
	if !slices.ContainsFunc(s.zones, func(st *stage) bool { return st.loss.Any() }) {
		return nil, site.unknown(w.World)
	}
	return s, nil
}

func countTypes(p *steer.Program) (n int) {
	for _, r := range p.Rules() {
		n += len(typesOf(r))
	}
	return n
}

func steerable() []wire.Type {
	return []wire.Type{wire.TypeA, wire.TypeAAAA, wire.TypeMX, wire.TypeSRV, wire.TypeCNAME}
}

func typesOf(r *steer.Rule) []wire.Type {
	return slices.DeleteFunc(steerable(), func(t wire.Type) bool { return !r.Steers(t) })
}

// subject is a steered RRset for which a forecast is made.
type subject struct {
	*stage
	rule  *steer.Rule
	typ   wire.Type
	fates []steer.Fate
	owner []byte // fully qualified, in wire format
}

func (st *stage) subject(r *steer.Rule, t wire.Type) *subject {
	return &subject{
		stage: st, rule: r, typ: t, fates: st.before.Fates(r, t, st.loss),
		owner: append(slices.Clone(r.Owner), st.served.Apex()...),
	}
}

func (x *subject) name() string { return wire.NameString(x.owner) }

// at returns the number of records at the failed site, and how many of them no health check would
// mark down.
func (x *subject) at() (away, unnoticed int) {
	for i := range x.fates {
		if f := &x.fates[i]; f.Away {
			away++
			if !f.Noticed {
				unnoticed++
			}
		}
	}
	return away, unnoticed
}

// touched reports whether the outage affects the name.
func (x *subject) touched() bool {
	away, _ := x.at()
	return away > 0 || slices.ContainsFunc(x.fates, func(f steer.Fate) bool { return f.Noticed })
}

func (x *subject) records() (records []byte, ttl uint32) {
	n, ok := x.served.Zone.Find(x.owner)
	if !ok {
		return nil, 0
	}
	s, ok := n.Set(x.typ)
	if !ok {
		return nil, 0
	}
	return s.Records, s.TTL
}

// siteName returns a site's label, or "" for no site.
func (x *subject) siteName(site int) string {
	if site < 0 {
		return ""
	}
	return x.before.Sites[site].Name
}

// census counts the name's available records before and after the outage.
func (x *subject) census(s *scene, c *steer.Chooser) (before, after steer.Census) {
	pick := func(b *steer.LiveProgram, v *health.Verdicts) steer.Census {
		for _, one := range b.Census(x.rule, v, c) {
			if one.Type == x.typ {
				return one
			}
		}
		return steer.Census{}
	}
	return pick(x.before, s.before), pick(x.after, s.after)
}

// subjects returns the steered RRsets that are affected by the outage or selected by wanted.
func (s *scene) subjects(wanted func(*subject) bool) (list []*subject) {
	for _, st := range s.zones {
		for _, r := range st.before.Rules() {
			for _, t := range typesOf(r) {
				x := st.subject(r, t)
				if x.touched() || wanted(x) {
					list = append(list, x)
				} else {
					s.unaffected++
				}
			}
		}
	}
	slices.SortStableFunc(list, func(a, b *subject) int { return strings.Compare(a.name(), b.name()) })
	return list
}
