package delegation

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/internal/cluster/fleet"
	"geodns/internal/service/outboundquery"
)

// This file asks the servers that the parent lists. A silence counts only if this server cannot be its cause.

// listedAddress is one address of a listed server, with its replies.
type listedAddress struct {
	server
	addr    netip.Addr
	replies [2]reply // in the order of transports
}

type reply struct {
	responded bool
	err       error // nil if the server has the zone
}

type transport struct {
	name   string
	target outboundquery.Target
}

func transports() [2]transport {
	return [2]transport{{"UDP", outboundquery.Guarded}, {"TCP", outboundquery.GuardedTCP}}
}

// askServers adds the listed servers that do not answer for the zone to a finding.
func (w *Watcher) askServers(ctx context.Context, c *comparison, found *finding) {
	all := w.listAddresses(c, found)
	var queries sync.WaitGroup
	for _, at := range all {
		for i, over := range transports() {
			queries.Go(func() { at.replies[i] = w.askServer(ctx, at.addr, c.name, over.target) })
		}
	}
	queries.Wait()
	for _, at := range all {
		if at.replies[0].err == nil {
			found.answering = append(found.answering, at.addr)
		}
		if at.replies[0].err == nil && at.replies[1].err == nil {
			continue
		}
		// A server that has just stopped leaves the fleet while its queries time out.
		if f, proven := w.proveFailure(ctx, c, at, all); proven && !w.isAway(c, at) {
			found.faults = append(found.faults, f)
		} else {
			found.unjudged = append(found.unjudged, endpoint{at.host, at.addr})
		}
	}
}

// listAddresses returns the addresses to ask, and notes in found what is known without asking.
func (w *Watcher) listAddresses(c *comparison, found *finding) (all []*listedAddress) {
	for _, s := range c.servers {
		switch {
		case !c.zoneLists(s):
			continue // it has a fault of its own
		case errors.Is(s.err, outboundquery.ErrNoAddress):
			found.faults = append(found.faults, fault{
				Code: problem.DelegationServerSilent, Host: s.host,
				Text:   fmt.Sprintf("name server %s of %s has no address", display(s.host), display(c.name)),
				Remedy: "add its address to its own zone, and check that its domain has not expired",
			})
		case s.err != nil:
			found.unjudged = append(found.unjudged, endpoint{host: s.host})
		}
		for _, a := range c.rightAddresses(s) {
			at := &listedAddress{server: s, addr: a}
			refused := w.Settings.GuardFor(netip.AddrPortFrom(a, 53)).Check(a) != nil
			switch {
			case c.us.isOwn(a), c.us.mayNeedHairpin(a): // the query would not take the way of a resolver's
			case refused, w.isReportedElsewhere(a, c.name):
			case w.isAway(c, at):
				found.unjudged = append(found.unjudged, endpoint{s.host, a})
			default:
				all = append(all, at)
			}
		}
	}
	return all
}

func (w *Watcher) isReportedElsewhere(a netip.Addr, name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	reporter, silent := w.silent[a]
	return silent && reporter != name
}

// isAway reports whether an address belongs to a server of the fleet that is stopped or cut off, which the fleet reports.
func (w *Watcher) isAway(c *comparison, at *listedAddress) bool {
	member := c.us.memberAt(at.server, at.addr)
	peers := w.Fleet.Status().Servers
	i := slices.IndexFunc(peers, func(p fleet.Server) bool {
		if member != nil {
			return p.Name == member.Name
		}
		return slices.Contains(at.addrs, p.Address.Addr())
	})
	if i < 0 {
		return member != nil
	}
	return !peers[i].Heard || !peers[i].HearsUs
}

func (w *Watcher) askServer(ctx context.Context, a netip.Addr, name string, over outboundquery.Target) reply {
	r, err := w.Ask(ctx, netip.AddrPortFrom(a, 53), name, dns.TypeSOA, over)
	if err == nil && (!r.Authoritative || len(r.Answer) == 0) {
		err = errors.New("no authoritative SOA record")
	}
	return reply{responded: r != nil, err: err}
}

// fetchProviderKeys returns the zone's keys at the first listed server that answers, because a provider may sign what it
// transfers from us. It returns nil if resolvers also get the zone from the fleet. silent is set if no server has answered.
func (w *Watcher) fetchProviderKeys(ctx context.Context, c *comparison) (keys []*dns.DNSKEY, silent bool) {
	var addrs []netip.Addr
	for _, s := range c.servers {
		addrs = append(addrs, s.addrs...)
	}
	if slices.ContainsFunc(addrs, c.us.isInFleet) || !slices.ContainsFunc(c.servers, c.zoneLists) {
		return nil, false
	}
	for _, a := range chooseAddresses(addrs) {
		r, err := w.Ask(ctx, netip.AddrPortFrom(a, 53), c.name, dns.TypeDNSKEY, outboundquery.Guarded)
		if err != nil || !r.Authoritative {
			continue
		}
		for _, rr := range recordsOf(c.name, r.Answer) {
			if key, ok := rr.(*dns.DNSKEY); ok {
				keys = append(keys, key)
			}
		}
		return keys, false
	}
	// Behind NAT, the silent addresses may be our own.
	return nil, !slices.ContainsFunc(addrs, c.us.mayNeedHairpin)
}

// proveFailure describes how an address has failed, unless the cause may be in this server's network.
func (w *Watcher) proveFailure(ctx context.Context, c *comparison, at *listedAddress, all []*listedAddress) (f fault, proven bool) {
	f = fault{Code: problem.DelegationServerSilent, Host: at.host, Address: at.addr}
	subject := fmt.Sprintf("name server %s (%s)", display(at.host), at.addr)
	var closed []string
	for i, r := range at.replies {
		switch {
		case r.err == nil:
		case r.responded:
			f.Text = fmt.Sprintf("%s does not answer for %s: %v", subject, display(c.name), r.err)
			f.Remedy = "let it serve the zone, or remove it at the parent"
			return f, true
		case w.reachesOthers(ctx, c, at.addr, i, all):
			closed = append(closed, transports()[i].name)
		}
	}
	f.Silent = true
	f.Text = fmt.Sprintf("%s of %s does not answer over %s", subject, display(c.name), strings.Join(closed, " or "))
	f.Remedy = "check that it runs, and open port 53 for UDP and TCP in its firewalls"
	return f, closed != nil
}

// reachesOthers reports whether another listed server or the parent responds in the family of a, over the i-th transport.
func (w *Watcher) reachesOthers(ctx context.Context, c *comparison, a netip.Addr, i int, all []*listedAddress) bool {
	isWitness := func(other netip.Addr) bool { return other.Is4() == a.Is4() && !c.us.isOwn(other) }
	if slices.ContainsFunc(all, func(other *listedAddress) bool { return isWitness(other.addr) && other.replies[i].responded }) {
		return true
	}
	witness := slices.IndexFunc(c.parent.addrs, isWitness)
	if witness < 0 {
		return false
	}
	path := fmt.Sprint(c.parent.addrs[witness], transports()[i].name)
	responded, _ := w.parents.paths.get(path, time.Now().Add(-recheckEvery/2), func() (bool, error) {
		r, err := w.parents.askAddress(ctx, c.parent.addrs[witness], c.name, transports()[i].target)
		return r != nil, err
	})
	return responded
}
