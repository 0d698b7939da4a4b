package overview

import (
	"slices"

	"geodns/internal/steer"
)

// unfiltered reports whether a name's answers have all its MX or SRV records, whatever their state.
func (n *name) unfiltered() bool { return n.census.Unfiltered && n.census.Stage.HasOwnRecords() }

// keptHosts returns the records that stay in a name's answers although they are down, drained or partly down.
// The cache tracker counts them as gone.
func (n *name) keptHosts() []steer.Member {
	if n.census.Kept == nil && !n.unfiltered() {
		return nil
	}
	return where(n.inputs.Members(n.rule, n.census.Type), func(x steer.Member) bool {
		inAnswers := n.unfiltered() || slices.Contains(n.census.Kept, x.Host)
		return inAnswers && x.At(n.census.Stage) != steer.Eligible
	})
}

// needsIPv4 reports whether a name's answers have a host that has lost IPv6, and no other host to replace it.
func (n *name) needsIPv4() bool {
	if n.withoutIPv6 == nil {
		return false
	}
	worksOverIPv6 := func(a steer.Member) bool { return a.Addr.Is6() && a.At(steer.PartlyLive) == steer.Eligible }
	return !slices.ContainsFunc(n.keptHosts(), func(x steer.Member) bool { return slices.ContainsFunc(x.Addresses(), worksOverIPv6) })
}

// unsteadyHosts is like keptHosts, but includes the flaky hosts, which a census counts as live.
func (tp *topology) unsteadyHosts(n *name) (hosts []steer.Member) {
	if n.rule.Kind() != steer.Targets {
		return nil
	}
	var trace steer.Trace
	tp.chooser.Reset()
	tp.chooser.FilterHosts(n.inputs, n.rule, &trace)
	for i, x := range n.inputs.Members(n.rule, n.census.Type) {
		inAnswers := n.unfiltered() || slices.Contains(trace.Candidates, uint16(i))
		if inAnswers && x.At(steer.Steady) != steer.Eligible {
			hosts = append(hosts, x)
		}
	}
	return hosts
}

func (n *name) stayingHosts() []steer.Member { return slices.Concat(n.keptHosts(), n.withoutIPv6) }

// hostsOn returns the hosts that are one of the nodes, or have an address of one.
func hostsOn(nodes []*node, hosts []steer.Member) []steer.Member {
	return where(hosts, func(host steer.Member) bool {
		return slices.ContainsFunc(nodes, func(n *node) bool {
			isOfNode := func(a steer.Member) bool { return slices.Contains(n.addrs, a.Addr) }
			return n.host == host.Host || slices.ContainsFunc(host.Addresses(), isOfNode)
		})
	})
}

// keepsHosts reports whether hosts on the nodes stay in answers.
func keepsHosts(nodes []*node) bool {
	return usedBy(nodes, func(n *name) bool { return hostsOn(nodes, n.stayingHosts()) != nil })
}
