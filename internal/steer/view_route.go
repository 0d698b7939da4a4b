package steer

import (
	"net/netip"
	"slices"

	"geodns/internal/base/paged"
	aliases "geodns/internal/dns/alias"
)

// Destination is an address, or else a host in wire form.
type Destination struct {
	Addr netip.Addr
	Host string
}

func (x *member) destination() Destination {
	if x.alias != nil {
		return Destination{Host: string(x.alias.wireName())}
	}
	return Destination{Addr: x.addr}
}

// Route is where a rule sends the clients of one address family while all nodes are up, and none is drained.
type Route struct {
	// Given and Withheld divide the rule's records. Standby is the part of Withheld that a command can activate.
	Given, Withheld, Standby []Destination
	// Step is the step that all clients must use, or "" if probes choose it.
	Step string

	program *Program
	rule    *Rule
}

// IsAtStandbySite reports whether an address, which the rule need not have, is in the net= of a standby's site, and of no active one.
func (to Route) IsAtStandbySite(a netip.Addr) bool {
	if to.rule == nil || !to.rule.Spec.ByHand {
		return false
	}
	isAt := func(s step) (found bool) {
		to.rule.eachOf(&s, func(x *member) {
			site := to.program.siteOfMember(x)
			found = found || (site != nil && slices.ContainsFunc(site.Nets, func(n netip.Prefix) bool { return n.Contains(a) }))
		})
		return found
	}
	steps := to.rule.steps
	return slices.ContainsFunc(steps, isAt) && !isAt(steps[to.rule.stepNamed(to.Step)])
}

// Router finds the routes of a program, which need not be served yet. It is not safe for concurrent use.
type Router struct {
	in      *Inputs
	states  []*RuleState
	chooser *Chooser
}

// NewRouter returns a Router whose failovers inherit the states of any version of the zone. c may be any idle Chooser.
func (p *Program) NewRouter(states []*RuleState, c *Chooser) *Router {
	in := p.AllUp()
	in.Now = paged.Of(make([]*QueryState, p.rules.Len()))
	return &Router{in: in, states: p.Inherit(states), chooser: c}
}

// findBindingStep returns the step that a failover keeps, or -1 if it takes the first that has records.
func (ro *Router) findBindingStep(r *Rule) int {
	if !r.Shared() {
		return -1
	}
	active := max(r.stepNamed(r.ActiveStep(ro.states[r.Number]).Step), 0)
	movesByProbes := !r.Spec.ByHand && r.needsWriter == nil
	if movesByProbes && r.familiesOf(&r.steps[active]) == 0 {
		return -1
	}
	return active
}

// Route returns the route of a rule for addresses, or of one for hosts, which serve both families.
func (ro *Router) Route(r *Rule, f Family) Route {
	to := Route{program: ro.in.Program, rule: r}
	if r.aliases {
		f = V4
	}
	if step := ro.findBindingStep(r); step >= 0 {
		to.Step = r.steps[step].name
		ro.in.Now.Set(r.Number, &QueryState{Active: uint8(step + 1)})
	}
	c := ro.chooser
	c.candidates = c.candidates[:0]
	c.borrows = false
	c.inSteps(ro.in, r, f, pass{stage: AsIfUndrained}, &Result{}, nil)
	for i := range r.family[f].members {
		x := ro.in.Member(r, f, i)
		if !r.FailsOver() || slices.Contains(c.candidates, uint16(i)) {
			to.Given = append(to.Given, x.member.destination())
			continue
		}
		to.Withheld = append(to.Withheld, x.member.destination())
		if r.Spec.ByHand && !x.Stray() {
			to.Standby = append(to.Standby, x.member.destination())
		}
	}
	return to
}

// HasFailover reports whether some policy is a failover. p may be nil.
func (p *Program) HasFailover() bool {
	return p != nil && slices.ContainsFunc(p.Rules(), (*Rule).FailsOver)
}

// AwaitsAddresses reports whether the rule belongs to an ALIAS whose real addresses are not all known.
func (r *Rule) AwaitsAddresses() bool {
	isStandIn := func(x member) bool { return aliases.IsStandIn(x.addr) }
	return r.pending || (r.follows && slices.ContainsFunc(r.family[V4].members, isStandIn))
}

// RoutesLike reports whether two versions of a failover surely have the same routes. It is much cheaper than Route.
func (r *Rule) RoutesLike(o *Rule) bool {
	sameMoves := r.Spec.ByHand == o.Spec.ByHand && r.Shared() == o.Shared() && (r.needsWriter == nil) == (o.needsWriter == nil)
	if !sameMoves || !slices.EqualFunc(r.steps, o.steps, isSameStep) {
		return false
	}
	for f := range r.family {
		if !slices.EqualFunc(r.family[f].members, o.family[f].members, isSameMember) {
			return false
		}
	}
	return true
}

func isSameMember(a, b member) bool {
	if a.addr != b.addr || a.site != b.site {
		return false
	}
	return a.addr.IsValid() || (a.name() == b.name() && slices.EqualFunc(a.addresses(), b.addresses(), isSameMember))
}

func isSameStep(a, b step) bool {
	return a.name == b.name && a.site == b.site && a.record == b.record && slices.EqualFunc(a.parts, b.parts, isSameStep)
}

// AssumeChoice returns states in which each failover with failover=manual is at a position in its order=, or at the
// first if it has no such position. some is false if none has it.
func (p *Program) AssumeChoice(position int) (states []*RuleState, some bool) {
	for _, r := range p.rules.All {
		if !r.Shared() {
			continue
		}
		step := 0
		if r.Spec.ByHand && position < len(r.steps) {
			step = position
			some = true
		}
		x := r.AfterCommand(nil, FailoverState{Step: r.steps[step].name})
		x.addresses = r.addressesOf(step)
		states = append(states, x)
	}
	return states, some
}
