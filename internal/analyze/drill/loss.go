package drill

import (
	"context"
	"net/netip"
	"sync/atomic"
)

// FailureMode selects how probes fail during a drill.
type FailureMode string

// HowTimeout simulates a cut link, which drops packets. HowRefused simulates an orderly shutdown,
// where probes are refused immediately.
const (
	HowTimeout FailureMode = "timeout"
	HowRefused FailureMode = "refused"
)

// Loss intercepts probes during a drill. The zero Loss lets all probes through. Nodes are given as
// steer.Target.Name returns them.
type Loss struct {
	now atomic.Pointer[lost]
}

// lost describes a simulated outage.
type lost struct {
	site string
	how  FailureMode
	// nodes records whether each target known at the start is part of the outage. Targets added
	// later are matched against nets by longest prefix.
	nodes       map[string]bool
	nets        []siteNet
	over        chan struct{} // closed when the outage ends
	intercepted atomic.Uint64 // number of probes
}

type siteNet struct {
	prefix netip.Prefix
	lost   bool
}

func (l *lost) covers(node string) bool {
	if away, known := l.nodes[node]; known {
		return away
	}
	a, _ := netip.ParseAddr(node)
	best, away := -1, false
	for _, n := range l.nets {
		if n.prefix.Contains(a) && n.prefix.Bits() > best {
			best, away = n.prefix.Bits(), n.lost
		}
	}
	return away
}

// Lost reports whether a node can't be reached because of a drill.
func (l *Loss) Lost(node string) bool {
	now := l.now.Load()
	return now != nil && now.covers(node)
}

// Result is the simulated result of an intercepted probe.
type Result struct {
	Reason string
	// Over is true if the drill ended while the probe was waiting, so the result is meaningless.
	Over bool
}

// Intercept simulates a failed probe if the node is part of the outage. In that case lost is
// true, and the caller must use r instead of probing. Intercept blocks as long as the failing probe
// would, so ctx must carry the probe's timeout.
func (l *Loss) Intercept(ctx context.Context, node string) (r Result, lost bool) {
	now := l.now.Load()
	if now == nil || !now.covers(node) {
		return r, false
	}
	now.intercepted.Add(1)
	r.Reason = "drill: " + now.site + " is lost"
	if now.how == HowTimeout {
		select {
		case <-ctx.Done():
		case <-now.over:
			return Result{Reason: "drill: " + now.site + " has been restored", Over: true}, true
		}
	}
	return r, true
}

// begin starts an outage. It returns false if one is already active.
func (l *Loss) begin(x *lost) bool {
	x.over = make(chan struct{})
	return l.now.CompareAndSwap(nil, x)
}

func (l *Loss) finish(x *lost) {
	if l.now.CompareAndSwap(x, nil) {
		close(x.over)
	}
}

// lose returns a simulated outage that covers the site's addresses and networks.
func (s *scene) lose(how FailureMode) *lost {
	x := &lost{site: s.site.Name, how: how, nodes: map[string]bool{}}
	for _, st := range s.zones {
		if !st.Unreachable.Any() {
			continue
		}
		for i, t := range st.Before.UsedTargets {
			x.nodes[t.Name()] = x.nodes[t.Name()] || st.Unreachable.Targets[i]
		}
		for i := range st.Before.Sites {
			for _, n := range st.Before.Sites[i].Nets {
				x.nets = append(x.nets, siteNet{n, st.Unreachable.Sites[i]})
			}
		}
	}
	return x
}
