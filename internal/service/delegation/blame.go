package delegation

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/outboundquery"
)

// This file tells the outage of one zone from that of the name servers. Only a few zones report the latter,
// so it is found and ended as quickly among thousands of zones as among two.

// commonShare is the part of the zones, one in so many, that makes the names of name servers the operator's. A customer
// may have such names for a few domains.
const commonShare = 10

// service is how a zone reaches resolvers.
type service struct {
	hosts     []string // in its NS records
	validated bool     // the parent has a DS record
	onlyFleet bool     // the parent lists no outside secondary
}

// sharesFate reports whether each fault of the name servers that hits this zone also hits another.
func (s service) sharesFate(other service, commonHosts bool) bool {
	sameHosts := slices.Equal(s.hosts, other.hosts)
	sameServers := sameHosts || (!commonHosts && (other.onlyFleet || !s.onlyFleet))
	return sameServers && (other.validated || !s.validated)
}

func (c *comparison) describeService() service {
	isOutside := func(s server) bool { return !slices.ContainsFunc(s.addrs, c.us.isInFleet) }
	return service{
		hosts: nameServersOf(c.zone), validated: len(c.ds) > 0,
		onlyFleet: len(c.servers) > 0 && !slices.ContainsFunc(c.servers, isOutside),
	}
}

// addOutage adds to a finding whether resolvers still get the zone, and whose fault it is if they do not.
func (w *Watcher) addOutage(ctx context.Context, c *comparison, was record, found *finding) {
	if found.state == lost && w.holdsCommonHosts(c.name) {
		f := c.describeLoss()
		f.Code = problem.NameServersFailing
		f.Text += ", and the name servers of other zones have their names in " + display(c.name)
		found.faults = append(found.faults, f)
	}
	isOurs := found.state == delegated || (found.state == unknown && was.Delegated)
	stillBroken := found.state == unknown && was.Faults.breakDelegation()
	if !isOurs || stillBroken || found.faults.breakDelegation() {
		return
	}
	found.resolution = w.resolveZone(ctx, c, was.Resolver)
	if found.resolution.outcome != unresolved {
		return
	}
	isKnownAsOwn := slices.ContainsFunc(was.Faults, func(f fault) bool {
		return f.Code == problem.ZoneUnresolvable && f.isReported(time.Now())
	})
	switch {
	case isKnownAsOwn, w.failsAlone(ctx, c, was.Resolver):
		found.faults = append(found.faults, fault{
			Code: problem.ZoneUnresolvable, Text: found.resolution.why,
			Remedy: "check the zone above it, the domain of its name servers, and its DNSSEC signatures",
		})
	case was.Faults.have(problem.NameServersFailing), !w.hasEnoughReporters():
		found.faults = append(found.faults, fault{
			Code: problem.NameServersFailing, Text: found.resolution.why,
			Remedy: "check the name servers' firewalls for port 53, their clocks, the domain of their names, and the zone's parent",
		})
	}
}

// failsAlone reports whether a resolver returns another zone that is served alike.
func (w *Watcher) failsAlone(ctx context.Context, c *comparison, resolver netip.AddrPort) bool {
	own := c.describeService()
	commonHosts := w.isCommon(func(other service) bool { return slices.Equal(own.hosts, other.hosts) })
	// These need no witness, whose denial a resolver may build from cached NSEC records (RFC 8198).
	hostsGone := len(c.servers) > 0 && !slices.ContainsFunc(c.servers, func(s server) bool { return s.err == nil })
	if (commonHosts && hostsGone) || w.areOthersSilent(c) {
		return false
	}
	// An unsigned zone is a witness too, unless it is the validation that fails.
	own.validated = own.validated && w.returnsZone(ctx, resolver, c.name, outboundquery.Unchecked)
	witness := w.drawWitness(c.name, own, commonHosts)
	return witness != "" && w.returnsZone(ctx, resolver, witness, outboundquery.Recursive)
}

// areOthersSilent reports whether the parent lists other members, and none of them responds.
func (w *Watcher) areOthersSilent(c *comparison) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	silent := false
	for _, s := range c.servers {
		if slices.ContainsFunc(s.addrs, c.us.isOwn) {
			continue
		}
		silent = slices.ContainsFunc(s.addrs, func(a netip.Addr) bool { return c.us.isInFleet(a) && w.isWhollySilent(s, a) })
		if !silent {
			break
		}
	}
	return silent
}

// isWhollySilent reports whether an address is silent, and its server lacks more than TCP or one address family.
func (w *Watcher) isWhollySilent(s server, a netip.Addr) bool {
	reporter := w.zones[zonefile.Apex(w.silent[a])]
	belongsToServer := func(other netip.Addr) bool { return slices.Contains(s.addrs, other) }
	return reporter != nil && !slices.ContainsFunc(reporter.last.answering, belongsToServer)
}

// drawWitness returns any zone without a fault of its own that a fault of the name servers would also hit, or "".
func (w *Watcher) drawWitness(name string, own service, commonHosts bool) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.zones {
		works := e.last.resolution.outcome == resolved
		if works && !dns.IsSubDomain(name, e.name) && own.sharesFate(e.last.service, commonHosts) {
			return e.name
		}
	}
	return ""
}

func (w *Watcher) holdsCommonHosts(name string) bool {
	isElsewhere := func(host string) bool { return !dns.IsSubDomain(name, host) }
	return w.isCommon(func(s service) bool { return len(s.hosts) > 0 && !slices.ContainsFunc(s.hosts, isElsewhere) })
}

func (w *Watcher) isCommon(matches func(service) bool) bool {
	all := w.countZones(func(e *entry) bool { return e.Delegated })
	matching := w.countZones(func(e *entry) bool { return e.Delegated && matches(e.last.service) })
	return matching > 1 && matching*commonShare >= all
}

func (w *Watcher) hasEnoughReporters() bool {
	return w.countZones(func(e *entry) bool { return e.Faults.have(problem.NameServersFailing) }) >= maxNamed
}

func (w *Watcher) countZones(matches func(*entry) bool) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.zones {
		if matches(e) {
			n++
		}
	}
	return n
}
