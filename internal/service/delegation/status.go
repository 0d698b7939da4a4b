package delegation

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
)

// Problems returns the faults of all delegations. None fails /readyz.
func (w *Watcher) Problems() (list []problem.Problem) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.zones {
		for _, f := range e.agreedFaults() {
			p := problem.Problem{Code: f.Code, Zone: e.name, Text: f.Text, Remedy: f.Remedy, Since: f.Since}
			if f.Address.IsValid() {
				p.Peer = f.Address.String()
			}
			if f.Silent { // each server may have noticed it with another zone
				p.Node = p.Peer
			}
			list = append(list, p)
		}
	}
	slices.SortFunc(list, func(a, b problem.Problem) int {
		return cmp.Or(cmp.Compare(a.Code, b.Code), cmp.Compare(a.Text, b.Text))
	})
	return append(list, w.describeBlindness()...)
}

// describeBlindness returns one problem for all zones whose checks used to work. Those with an outage are reported anyway.
func (w *Watcher) describeBlindness() []problem.Problem {
	var names []string
	for _, e := range w.zones {
		if !e.Blind.IsZero() && time.Since(e.Blind) >= blindPatience && !e.Faults.stopResolvers() {
			names = append(names, e.name)
		}
	}
	if names == nil {
		return nil
	}
	slices.Sort(names)
	why := humanize.Aside(w.zones[zonefile.Apex(names[0])].last.whyBlind())
	return []problem.Problem{{
		Code:   problem.DelegationUnknown,
		Text:   "the delegation of " + humanize.List(lists.Map(names, display), maxNamed) + " could not be checked for a day" + why,
		Remedy: "check that this server reaches its resolver, and port 53 of the parent's name servers",
	}}
}

// Summary counts the zones by their state, or returns nil if none is watched.
func (w *Watcher) Summary() *control.Delegations {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.zones) == 0 {
		return nil
	}
	sum := &control.Delegations{}
	var waiting []string
	unanswered := ""
	for _, e := range w.zones {
		switch {
		case len(e.agreedFaults()) > 0:
			sum.Faulty++
		case e.last.state == delegated:
			sum.Delegated++
		case e.last.state == undelegated:
			waiting = append(waiting, e.name)
		default:
			sum.Unknown++
			if e.last.why != "" {
				unanswered = min(cmp.Or(unanswered, e.name), e.name)
			}
		}
	}
	if unanswered != "" {
		sum.Why = display(unanswered) + ": " + w.zones[zonefile.Apex(unanswered)].last.why
	} else if sum.Unknown > 0 {
		sum.Why = "not checked yet"
	}
	sum.Undelegated = len(waiting)
	slices.Sort(waiting)
	sum.Advice = w.adviseOnDelegating(waiting)
	return sum
}

// adviseOnDelegating says what to enter for the first of the zones that are not delegated to us.
func (w *Watcher) adviseOnDelegating(names []string) string {
	if len(names) == 0 {
		return ""
	}
	e := w.zones[zonefile.Apex(names[0])]
	z := w.servedZone(e.apex)
	if z == nil {
		return ""
	}
	servers := lists.Map(nameServersOf(z), func(host string) string { return server{host: host, addrs: glueOf(z, host)}.String() })
	step := "when you are ready, enter these name servers at the registrar or in the parent zone: " + strings.Join(servers, ", ")
	if e.last.foreignNS {
		step = "its own NS records still lead to the present provider, so name your geodns servers there"
	}
	text := display(e.name) + " is not delegated to geodns yet; " + step
	if e.last.foreignDS {
		text += "; before that, remove the provider's DS record and wait for its TTL, or move the keys as dnssec.md describes"
	}
	if len(names) > 1 {
		text += "; also not delegated: " + humanize.List(lists.Map(names[1:], display), maxNamed)
	}
	return text
}
