package monitor

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/base/plain"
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

// resolve looks up the addresses for the next probe. The families alternate, so that the limit cannot
// leave one out.
func (p *hostProbe) resolve(ctx context.Context, h *Hosts, host string) {
	var found [2][]netip.Addr
	worked := h.worked.Load()
	found, p.err = h.lookup(ctx, host)
	answered := len(found[0])+len(found[1]) > 0
	if answered || p.err == nil || errors.Is(p.err, errNotLoaded) {
		p.failing = 0
	} else if p.failing == 0 {
		p.failing = time.Now().UnixNano()
	}
	for i, list := range found {
		found[i] = slices.DeleteFunc(slices.Clone(list), func(a netip.Addr) bool { return a.Unmap().IsUnspecified() })
		slices.SortFunc(found[i], netip.Addr.Compare)
	}
	p.addrs, p.alone, p.blocked = nil, p.failing != 0 && worked > p.failing, answered && len(found[0])+len(found[1]) == 0
	for i := range max(len(found[0]), len(found[1])) {
		for _, list := range found {
			if i < len(list) {
				p.addrs = append(p.addrs, list[i].Unmap())
			}
		}
	}
	if i := slices.Index(p.addrs, p.last); i > 0 {
		p.addrs[0], p.addrs[i] = p.addrs[i], p.addrs[0]
	}
	p.addrs = p.addrs[:min(len(p.addrs), maxHostAddrs)]
}

// probe returns the best result of any address. The others are tried only if the first one fails, or
// takes a quarter of the timeout.
func (p *hostProbe) probe(ctx context.Context, o Prober, k Key, check *steertxt.Check) probe.Result {
	best := probe.Result{Reason: "the host does not exist, or has no address", Weight: -1, CertDays: -1}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, others := make([]probe.Result, len(p.addrs)), make(chan struct{})
	release := sync.OnceFunc(func() { close(others) })
	defer time.AfterFunc(check.Timeout/4, release).Stop()
	var probes sync.WaitGroup
	for i, a := range p.addrs {
		probes.Go(func() {
			defer release()
			if i > 0 {
				<-others
			}
			if i > 0 && errors.Is(ctx.Err(), context.Canceled) {
				return
			}
			if results[i] = o.Probe(ctx, Key{Addr: a, Check: k.Check}, check); results[i].OK {
				cancel()
			}
		})
	}
	probes.Wait()
	for i, r := range results {
		if i == 0 || merit(&r) > merit(&best) {
			best, p.last = r, p.addrs[i]
		}
	}
	switch {
	case p.blocked:
		best.Reason = "the host resolves only to 0.0.0.0 or ::"
	case p.alone:
		best.Reason = "cannot look up the host, although other look-ups work: " + plain.Text(p.err.Error())
	case p.err != nil && len(p.addrs) == 0:
		best.Reason, best.Local = "cannot look up the host: "+plain.Text(p.err.Error()), true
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
