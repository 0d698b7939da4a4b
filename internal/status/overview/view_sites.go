package overview

import (
	"time"

	"geodns/internal/control"
	"geodns/internal/steer/report"
)

// timedNames limits the names of a node whose probes are looked at, because each look takes the monitor's lock.
const timedNames = 8

// addResponseTimes gives each node the duration of its newest good probe. For a busy node, a failed one counts too.
func (tp *topology) addResponseTimes() {
	newest := map[*node]time.Time{}
	looks := map[*node]int{}
	for _, of := range first(tp.names, maxNames) {
		if of.inputs.Slots == nil || !of.probed {
			continue
		}
		for _, u := range report.Uses(of.inputs, of.rule, of.census.Type) {
			n := tp.byAddr[u.Addr]
			if u.Host != "" {
				n = tp.byHost[u.Host]
			}
			looks[n]++
			if n == nil || looks[n] > timedNames || n.down() {
				continue
			}
			for _, local := range report.TargetsOf(&u) {
				if t := tp.Target(of.inputs.Slots[local]); (t.OK || n.busy) && t.At.After(newest[n]) {
					newest[n] = t.At
					n.ResponseSeconds = t.Seconds
				}
			}
		}
	}
}

func (x *site) view() control.SiteView {
	v, excess := x.SiteView, len(x.nodes)-maxNodes
	v.Nodes = []control.NodeView{}
	for _, n := range x.nodes {
		if excess > 0 && (n.Health == control.HealthUp || n.Health == control.HealthUnprobed) {
			excess--
		} else if len(v.Nodes) < maxNodes {
			v.Nodes = append(v.Nodes, n.NodeView)
		}
	}
	return v
}
