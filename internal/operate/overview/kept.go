package overview

import (
	"slices"

	"geodns/internal/steer"
)

// This file covers the MX and SRV hosts that stay in answers although they are down, drained, flaky or
// partly down. The ledger can count them as gone.

// keptHosts returns the records of a name that are in Census.Kept.
func (n *name) keptHosts() []steer.Member {
	if n.census.Kept == nil {
		return nil
	}
	return where(n.inputs.Members(n.rule, n.census.Type), func(x steer.Member) bool { return slices.Contains(n.census.Kept, x.Host) })
}

// mostHosts returns how many MX or SRV records a steered answer can have.
func (n *name) mostHosts() int {
	notLive := where(n.keptHosts(), func(x steer.Member) bool { return x.At(steer.Normal) != steer.Eligible })
	return n.Records.Live + len(notLive)
}

// keptText returns a sentence about the kept hosts that are on the nodes, or "" if there are none.
func keptText(nodes []*node) string {
	onNodes := func(a steer.Member) bool {
		return slices.ContainsFunc(nodes, func(n *node) bool { return slices.Contains(n.addrs, a.Addr) })
	}
	var hosts, names []string
	for _, n := range namesUsing(nodes) {
		for _, host := range n.keptHosts() {
			if slices.ContainsFunc(host.Addresses(), onNodes) {
				hosts = append(hosts, short(host.Host))
				names = append(names, n.Name)
			}
		}
	}
	if hosts == nil {
		return ""
	}
	return clause(hosts, "stays", "stay") + " in the answers for " + join(names) + ", because some clients have no better host."
}

// queuedNames returns the names that use one of the nodes, and whose backups may have to keep the mail.
func queuedNames(nodes []*node) []*name {
	return where(namesUsing(nodes), func(n *name) bool { return n.census.Queued })
}
