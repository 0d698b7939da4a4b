package monitor

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

const (
	// maxHostAddrs limits the addresses that one probe of a host tries.
	maxHostAddrs = 8
	// hostTag begins the Key.Check of a host.
	hostTag = "target="
)

// hostKey returns the key of a host. All hosts have the same address, so they share one address's
// rate limit: no choice of names can aim more probes than that at a third party.
func hostKey(host, check string) Key {
	return Key{Addr: netip.IPv4Unspecified(), Check: hostTag + host + "; " + check}
}

// host returns the host that a key stands for, or "" if it stands for an address.
func (k Key) host() string {
	rest, ok := strings.CutPrefix(k.Check, hostTag)
	if !ok {
		return ""
	}
	host, _, _ := strings.Cut(rest, "; ")
	return host
}

// Node returns the target's host or address, as steer.Target.Name does.
func (k Key) Node() string {
	return steer.Target{Addr: k.Addr, Host: k.host()}.Name()
}

// hostProbe probes one host with one check. Only the target's probe in flight uses it.
type hostProbe struct {
	addrs []netip.Addr // in the order to try
	err   error        // why addrs may be incomplete
	// blocked is set if the host has only 0.0.0.0 or ::, as providers answer for a suspended name.
	blocked bool
	// failing is when its look-ups began to fail, in Unix nanoseconds, or 0. alone is set if they still
	// fail although another has worked since, so that the fault is in the host's own DNS.
	failing int64
	alone   bool
	// last is the address that gave the last result.
	last netip.Addr
}

// resolve looks up the addresses for the next probe.
func (p *hostProbe) resolve(ctx context.Context, h *Hosts, host string) {
	resolverWorkedAt := h.worked.Load()
	found, err := h.lookup(ctx, host)
	p.err = err
	hasAddrs := len(found[0])+len(found[1]) > 0
	resolverFailed := !hasAddrs && err != nil && !errors.Is(err, errNotLoaded)
	if !resolverFailed {
		p.failing = 0
	} else if p.failing == 0 {
		p.failing = time.Now().UnixNano()
	}
	p.alone = p.failing != 0 && resolverWorkedAt > p.failing

	p.addrs = alternate(found)
	p.blocked = hasAddrs && len(p.addrs) == 0
	if i := slices.Index(p.addrs, p.last); i > 0 { // the address that gave the last result goes first
		p.addrs[0], p.addrs[i] = p.addrs[i], p.addrs[0]
	}
	p.addrs = p.addrs[:min(len(p.addrs), maxHostAddrs)]
}

// alternate sorts a host's IPv4 and IPv6 addresses, without 0.0.0.0 and ::, into one list. The families
// alternate, so that maxHostAddrs cannot leave one out.
func alternate(families [2][]netip.Addr) (addrs []netip.Addr) {
	for i, list := range families {
		families[i] = slices.DeleteFunc(slices.Clone(list), func(a netip.Addr) bool { return a.Unmap().IsUnspecified() })
		slices.SortFunc(families[i], netip.Addr.Compare)
	}
	for i := range max(len(families[0]), len(families[1])) {
		for _, list := range families {
			if i < len(list) {
				addrs = append(addrs, list[i].Unmap())
			}
		}
	}
	return addrs
}

// probe returns the best result of any address.
func (p *hostProbe) probe(ctx context.Context, o Prober, k Key, check *steertxt.Check) probe.Result {
	best := probe.Result{Reason: "the host does not exist, or has no address", Weight: -1, CertDays: -1}
	for i, r := range p.probeAddrs(ctx, o, k, check) {
		if i == 0 || merit(&r) > merit(&best) {
			best = r
			p.last = p.addrs[i]
		}
	}
	switch {
	case p.blocked:
		best.Reason = "the host resolves only to 0.0.0.0 or ::"
	case p.alone:
		best.Reason = "cannot look up the host, although other look-ups work: " + humanize.Text(p.err.Error())
	case p.err != nil && len(p.addrs) == 0:
		best.Reason = "cannot look up the host: " + humanize.Text(p.err.Error())
		best.Local = true // the fault may be in this server's resolver
	case best.Refused:
		best.Reason += ": add it to probe-allow to enable probing"
	case len(p.addrs) > 0:
		best.Reason = p.last.String() + ": " + best.Reason
	}
	if best.OK && check.Hold {
		best.Reason += "; connection not kept open: the node is a host name"
	}
	return best
}

// probeAddrs returns a result for each address, which is zero if the address was skipped. The others are
// tried only if the first one fails, or takes a quarter of the timeout. Any success cancels the rest.
func (p *hostProbe) probeAddrs(ctx context.Context, o Prober, k Key, check *steertxt.Check) []probe.Result {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	headStartOver := make(chan struct{})
	endHeadStart := sync.OnceFunc(func() { close(headStartOver) })
	timer := time.AfterFunc(check.Timeout/4, endHeadStart)
	defer timer.Stop()

	results := make([]probe.Result, len(p.addrs))
	var probes sync.WaitGroup
	for i, a := range p.addrs {
		probes.Go(func() {
			defer endHeadStart()
			if i > 0 {
				<-headStartOver
				if errors.Is(ctx.Err(), context.Canceled) {
					return
				}
			}
			results[i] = o.Probe(ctx, Key{Addr: a, Check: k.Check}, check)
			if results[i].OK {
				cancel()
			}
		})
	}
	probes.Wait()
	return results
}

// merit ranks results by how much they prove about a host.
func merit(r *probe.Result) int {
	switch {
	case r.OK:
		return 4
	case r.Role != steertxt.RoleAny:
		return 3
	case r.Refused:
		return 0
	case r.Local:
		return 1
	}
	return 2
}
