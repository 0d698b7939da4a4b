package monitor

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health/probe"
	"geodns/internal/steer/world"
)

const (
	// maxHostAddrs limits the addresses that one probe of a host tries.
	maxHostAddrs = 8
	// lookupTimeout leaves time for a second name server in resolv.conf, after the first one's 5 s.
	lookupTimeout = 7 * time.Second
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
	if host := k.host(); host != "" {
		return host
	}
	return k.Addr.String()
}

// Hosts looks up the nodes that are host names. It is safe for concurrent use.
type Hosts struct {
	served   *world.Current
	resolver atomic.Pointer[net.Resolver]
}

// NewHosts returns a Hosts that searches the served zones first, and then asks a resolver.
func NewHosts(served *world.Current, resolver netip.AddrPort) *Hosts {
	h := &Hosts{served: served}
	h.SetResolver(resolver)
	return h
}

// SetResolver replaces the resolver. The zero address selects the system's.
func (h *Hosts) SetResolver(at netip.AddrPort) {
	r := &net.Resolver{PreferGo: true}
	if at.IsValid() {
		r.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, at.String())
		}
	}
	h.resolver.Store(r)
}

// lookup returns a host's IPv4 and IPv6 addresses. Without any, a nil error means that it has none.
func (h *Hosts) lookup(ctx context.Context, host string) (found [2][]netip.Addr, err error) {
	name, _ := zonefile.ParseName(host, []byte{0})
	found, host, ok := h.served.Load().HostAddresses(name)
	if !ok { // a resolver may not know an internal zone, and NXDOMAIN would mark the host down
		return found, errors.New("its zone is not loaded on this server")
	} else if host == "" {
		return found, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	// A combined look-up would not tell "no IPv6 address" from "the query for IPv4 failed".
	var errs [2]error
	var queries sync.WaitGroup
	for i, network := range []string{"ip4", "ip6"} {
		queries.Go(func() { found[i], errs[i] = h.resolver.Load().LookupNetIP(ctx, network, host) })
	}
	queries.Wait()
	for _, e := range errs {
		var dnsErr *net.DNSError
		if errors.As(e, &dnsErr) && !dnsErr.IsNotFound {
			err = errors.New(dnsErr.Err) // the whole text names the system's resolver, even if another was asked
		}
	}
	return found, err
}

// hostProbe probes one host with one check. Only the target's probe in flight uses it.
type hostProbe struct {
	addrs []netip.Addr // in the order to try
	err   error        // why addrs may be incomplete
	// last is the address that gave the last result.
	last netip.Addr
}

// resolve looks up the addresses for the next probe. The families alternate, so that the limit cannot
// leave one out.
func (p *hostProbe) resolve(ctx context.Context, h *Hosts, host string) {
	var found [2][]netip.Addr
	found, p.err = h.lookup(ctx, host)
	p.addrs = nil
	for _, list := range found {
		slices.SortFunc(list, netip.Addr.Compare)
	}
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
