package advice

import (
	"fmt"
	"slices"

	"geodns/internal/steer"
)

// adviseBalancers warns about nodes with probe= whose own failure goes unnoticed, unless probe-addr= says
// that this is intended.
func (b *policy) adviseBalancers() {
	if !b.Traits().UsesService || !slices.ContainsFunc(b.draft.Nodes, func(n steer.Node) bool { return len(n.Probes) > 0 }) {
		return
	}
	for _, x := range b.draft.AllMembers(b.Rule) {
		n := x.Node
		if n == nil || len(n.Probes) == 0 || n.ProbeAddr || n.Tags.Has("probe-addr") {
			continue
		}
		required := slices.Contains(n.Probes, x.Addr) && n.Need == len(n.Probes)
		if !required && b.firstTime("balancer "+n.Name+"."+n.Zone) {
			const format = "node %q is judged only by its probe= addresses: if the balancer at %s dies, clients are still sent there"
			b.Warn(steer.RuleBalancer, "check", "", fmt.Sprintf(format, n.Name, x.Name()),
				"add probe-addr=yes to "+n.Name+"._node, or probe-addr=no if the name servers cannot probe that address")
		}
	}
}
