package delegation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/due"
	"geodns/internal/service/outboundquery"
)

// maxParentHosts limits the parent's servers that one check tries.
const maxParentHosts = 3

// parents finds the parents' name servers through the resolver, and asks them directly, because a resolver shows the
// zone's own NS records and no glue. It is not safe for concurrent use.
type parents struct {
	outboundquery.Asker
	// zones holds the closest zone at or above a name, and hosts the addresses of name servers.
	zones cache[*parent]
	hosts cache[[]netip.Addr]
	// paths holds whether an address of a parent responds over a transport.
	paths cache[bool]
}

// parent is a zone that delegates one of ours, or would.
type parent struct {
	name string
	// hosts begins with the server that has answered last. Staying with one server keeps a change that has yet to
	// reach the others from coming and going.
	hosts []string
	// addrs holds that server's addresses, with the one that has answered first.
	addrs []netip.Addr
	// failure is set once none has answered, so that its other children do not wait for it.
	failure error
}

// referral is what a parent says about a zone.
type referral struct {
	parent  *parent
	servers []server // sorted; empty if there is no delegation
	ds      []*dns.DS
	// fromChild is set if the parent's server has the zone too, and has answered from that. It then shows neither glue nor DS.
	fromChild bool
}

// server is a name server that the parent lists.
type server struct {
	host string
	// addrs is the glue for a host inside the zone. For others, it may come from a look-up, whose error is err.
	addrs []netip.Addr
	err   error
}

// cache holds the results of look-ups by name.
type cache[T any] map[string]cached[T]

type cached[T any] struct {
	value T
	err   error
	at    time.Time
}

// get returns a result that is newer than outdated, or else calls fetch.
func (c *cache[T]) get(name string, outdated time.Time, fetch func() (T, error)) (T, error) {
	if x := (*c)[name]; x.at.After(outdated) {
		return x.value, x.err
	}
	if *c == nil {
		*c = cache[T]{}
	}
	maps.DeleteFunc(*c, func(_ string, x cached[T]) bool { return time.Since(x.at) > checkEvery })
	began := time.Now()
	value, err := fetch()
	(*c)[name] = cached[T]{value, err, began}
	return value, err
}

// pacer keeps a gap between the queries to parents and resolvers. It is not safe for concurrent use.
type pacer struct {
	gap   func() time.Duration
	asked time.Time
}

func (p *pacer) awaitTurn(ctx context.Context) {
	due.Sleep(ctx, p.gap()-time.Since(p.asked))
	p.asked = time.Now()
}

// fetchReferral asks a zone's parent. An error means that the delegation is unknown.
func (ps *parents) fetchReferral(ctx context.Context, name string, outdated time.Time) (referral, error) {
	p, err := ps.findZone(ctx, nameAbove(name), outdated)
	if err != nil {
		return referral{}, fmt.Errorf("cannot find the parent: %w", err)
	}
	return ps.fetchReferralFrom(ctx, p, name, outdated)
}

func (ps *parents) fetchReferralFrom(ctx context.Context, p *parent, name string, outdated time.Time) (referral, error) {
	ref, err := ps.askParent(ctx, p, name, outdated)
	for i := range ref.servers {
		s := &ref.servers[i]
		needsGlue := dns.IsSubDomain(name, s.host) && !ref.fromChild
		if len(s.addrs) == 0 && !needsGlue {
			s.addrs, s.err = ps.lookUpHost(ctx, s.host, outdated)
		}
	}
	return ref, err
}

func nameAbove(name string) string {
	if next, end := dns.NextLabel(name, 0); !end {
		return name[next:]
	}
	return "."
}

// findZone returns the closest zone at or above a name. After a domain has expired, that is its registry.
func (ps *parents) findZone(ctx context.Context, name string, outdated time.Time) (*parent, error) {
	return ps.zones.get(name, outdated, func() (*parent, error) {
		r, err := ps.Resolve(ctx, name, dns.TypeNS, outboundquery.Unchecked)
		if err != nil {
			return nil, err
		}
		if hosts := hostsOf(name, r.Answer); len(hosts) > 0 {
			return &parent{name: name, hosts: hosts[:min(len(hosts), maxParentHosts)]}, nil
		}
		if name == "." {
			return nil, errors.New("the resolver knows no root servers; check dnssec.resolver")
		}
		return ps.findZone(ctx, nameAbove(name), outdated)
	})
}

func (ps *parents) lookUpHost(ctx context.Context, host string, outdated time.Time) ([]netip.Addr, error) {
	return ps.hosts.get(host, outdated, func() ([]netip.Addr, error) {
		addrs, err := ps.LookUp(ctx, host)
		return chooseAddresses(addrs), err
	})
}

// chooseAddresses returns the same few addresses, in whatever order they came.
func chooseAddresses(all []netip.Addr) []netip.Addr {
	slices.SortFunc(all, netip.Addr.Compare)
	all = slices.Compact(all)
	return all[:min(len(all), outboundquery.MaxAddrs)]
}

// askParent tries the parent's servers until one gives a referral or a denial.
func (ps *parents) askParent(ctx context.Context, p *parent, name string, outdated time.Time) (referral, error) {
	if p.failure != nil {
		return referral{}, p.failure
	}
	var failure error
	responded := false
	for range p.hosts {
		if p.addrs == nil {
			p.addrs, failure = ps.lookUpHost(ctx, p.hosts[0], outdated)
		}
		for range p.addrs {
			r, err := ps.askAddress(ctx, p.addrs[0], name, outboundquery.Guarded)
			responded = responded || r != nil
			if err == nil {
				var ref referral
				if ref, err = readReferral(p, name, r); err == nil {
					return ref, nil
				}
			}
			failure = err
			p.addrs = rotate(p.addrs)
		}
		p.hosts = rotate(p.hosts)
		p.addrs = nil
	}
	failure = fmt.Errorf("no answer from the name servers of %s: %w", display(p.name), failure)
	if !responded {
		p.failure = failure
	}
	return referral{}, failure
}

// rotate returns a copy of a list, with the first item last.
func rotate[T any](list []T) []T { return slices.Concat(list[1:], list[:1]) }

func (ps *parents) askAddress(ctx context.Context, a netip.Addr, name string, transport outboundquery.Target) (*dns.Msg, error) {
	to := netip.AddrPortFrom(a, 53)
	if refusal := ps.Settings.GuardFor(to).Check(a); refusal != nil {
		return nil, fmt.Errorf("%w; add it to probe-allow", refusal)
	}
	return ps.Ask(ctx, to, name, dns.TypeNS, transport)
}

// readReferral interprets the response to a query for a zone's NS records.
func readReferral(p *parent, name string, r *dns.Msg) (referral, error) {
	ref := referral{parent: p}
	hosts := hostsOf(name, r.Ns)
	isReferral := len(hosts) > 0 && len(r.Answer) == 0 // even with the AA bit
	switch {
	case isReferral:
	case r.Authoritative:
		hosts = hostsOf(name, r.Answer)
		ref.fromChild = len(hosts) > 0
	default:
		// Only an authority can deny a delegation. This may be a resolver that intercepts port 53.
		return referral{}, errors.New("the response is neither a referral nor authoritative")
	}
	for _, host := range hosts[:min(len(hosts), outboundquery.MaxServers)] {
		var glue []netip.Addr
		for _, rr := range recordsOf(host, r.Extra) {
			if a, ok := outboundquery.AddressOf(rr); ok {
				glue = append(glue, a)
			}
		}
		ref.servers = append(ref.servers, server{host: host, addrs: chooseAddresses(glue)})
	}
	for _, rr := range recordsOf(name, r.Ns) {
		if ds, ok := rr.(*dns.DS); ok {
			ref.ds = append(ref.ds, ds)
		}
	}
	return ref, nil
}

func recordsOf(name string, section []dns.RR) []dns.RR {
	return slices.DeleteFunc(slices.Clone(section), func(rr dns.RR) bool { return dns.CanonicalName(rr.Header().Name) != name })
}

// hostsOf returns the hosts in a name's NS records, sorted.
func hostsOf(name string, section []dns.RR) (hosts []string) {
	for _, rr := range recordsOf(name, section) {
		if ns, ok := rr.(*dns.NS); ok {
			hosts = append(hosts, dns.CanonicalName(ns.Ns))
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}
