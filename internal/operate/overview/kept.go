package overview

import (
	"bytes"
	"slices"

	"geodns/internal/control"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
)

// This file covers the MX and SRV hosts that stay in answers although they are down, drained, partly down or flaky.
// The ledger counts all but the flaky ones as gone. It also covers the hosts, of a CNAME too, that stay without IPv6.

// unfiltered reports whether a name's answers have all its MX or SRV records, whatever their state.
func (n *name) unfiltered() bool { return n.census.Unfiltered && n.census.Stage.HasOwnRecords() }

// keptHosts returns the records that stay in a name's answers although they are down, drained or partly down.
func (n *name) keptHosts() []steer.Member {
	if n.census.Kept == nil && !n.unfiltered() {
		return nil
	}
	return where(n.inputs.Members(n.rule, n.census.Type), func(x steer.Member) bool {
		inAnswers := n.unfiltered() || slices.Contains(n.census.Kept, x.Host)
		return inAnswers && x.At(n.census.Stage) != steer.Eligible
	})
}

// hostsWithoutIPv6 returns the hosts that have lost IPv6, but are in a name's answers because no host is better.
func (bd *builder) hostsWithoutIPv6(n *name) []steer.Member {
	if n.addresses() || n.census.Stage != steer.BelowFloor {
		return nil
	}
	offers := report.Offers(bd.chooser, n.inputs, n.rule, n.census)
	return where(n.inputs.Members(n.rule, n.census.Type), func(x steer.Member) bool {
		lostIPv6 := x.At(steer.BelowFloor) == steer.Eligible && x.At(steer.Normal) != steer.Eligible
		return lostIPv6 && slices.ContainsFunc(offers, func(o report.Offer) bool { return !o.Out && bytes.Equal(o.Host, x.WireHost()) })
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

// needsIPv4Text names what clients without IPv4 cannot reach, of the names that use the nodes. It returns "" if nothing.
func needsIPv4Text(nodes []*node) string {
	names := where(namesUsing(nodes), (*name).needsIPv4)
	if len(names) == 0 {
		return ""
	}
	return "Clients without IPv4 cannot reach the hosts of " + join(names) + "."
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

// mostHosts returns how many MX or SRV records a steered answer can have. Flaky hosts count as live, because
// another name server may find them steady.
func (n *name) mostHosts() int { return max(n.census.Live, n.census.Up) + len(n.keptHosts()) }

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

// usedBy reports whether a matching name uses any of the nodes.
func usedBy(nodes []*node, match func(*name) bool) bool {
	return slices.ContainsFunc(nodes, func(n *node) bool { return slices.ContainsFunc(n.names, match) })
}

// keptText describes the kept hosts that are on the nodes. It returns "" if there are none.
func keptText(nodes []*node) string { return stayingText(nodes, (*name).stayingHosts) }

// stayingText says why some hosts on the nodes stay in answers. hostsOf returns those of one name.
func stayingText(nodes []*node, hostsOf func(*name) []steer.Member) string {
	used := namesUsing(nodes)
	explain := func(unfiltered bool, reason string) string {
		var hosts, names []string
		for _, n := range where(used, func(n *name) bool { return n.unfiltered() == unfiltered }) {
			for _, host := range hostsOn(nodes, hostsOf(n)) {
				hosts = append(hosts, short(host.Host))
				names = append(names, n.Name)
			}
		}
		if hosts == nil {
			return ""
		}
		return clause(hosts, "stays", "stay") + " in the answers for " + join(names) + ", because " + reason + "."
	}
	return sentences(explain(false, "some clients have no better host"), explain(true, control.UnfilteredText))
}
