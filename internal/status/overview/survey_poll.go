package overview

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/control"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/status/cacheexpiry"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

// askTimeout limits the time that one overview spends on queries to secondaries.
const askTimeout = 3 * time.Second

// serverPoll finds out where the other name servers send clients, by their reports and by queries.
type serverPoll struct {
	*topology
	fleet      *fleetView
	clock      clock
	askUntil   time.Time
	assumedOff []netip.AddrPort // the name servers that survey.without has left out
}

// listNameServers returns the addresses of the zones' NS records.
func (sp *serverPoll) listNameServers(zones map[string]bool) (list []netip.Addr) {
	for zone := range zones {
		if z := sp.byName[zone]; z != nil {
			set, _ := z.Zone.ApexNode().Set(wire.TypeNS)
			for host := range wire.Records(set.Records) {
				addrs, _ := sp.Snapshot.Addresses(wire.AppendLower(nil, host))
				list = append(list, addrs...)
			}
		}
	}
	slices.SortFunc(list, netip.Addr.Compare)
	return slices.Compact(list)
}

// addReports adds the other servers' reports with a key to e, and postpones expires to theirs.
func (sp *serverPoll) addReports(e *exposure, expires *time.Time, key string) {
	for _, x := range fleetOf(sp.Status).Servers {
		r, reported := sp.Reports[key][x.Name]
		if !reported || x.Self {
			continue
		}
		*expires = due.Later(*expires, r.At.Add(time.Duration(r.CachedMillis)*time.Millisecond))
		the := "The name server " + x.Name
		switch {
		case !x.Heard || x.Duplicate != "":
		case r.Needed && r.overdue(sp.Now):
			e.doubts.add(fleetUnconfirmed, the+" sent users there at "+sp.clock.format(r.At)+", and has not reported on it since.")
		case r.Needed:
			e.elsewhere, e.byMember = the+" still sends users there.", true
		case r.Lagging:
			e.doubts.add(fleetUnconfirmed, the+" reports that a secondary may not have the latest changes.")
		}
	}
}

// askFleet is like addReports, but also requires a report from each server. missing describes a server
// without one. It returns false if there are no others.
func (sp *serverPoll) askFleet(e *exposure, expires *time.Time, key, missing string) bool {
	f := sp.Status.Fleet
	if f == nil || len(f.Servers)+len(f.Unreached) < 2 {
		return false
	}
	var served []netip.Addr
	for _, address := range f.Unreached {
		e.doubts.add(fleetUnconfirmed, "The name server at "+address+" cannot be reached.")
	}
	sp.addReports(e, expires, key)
	reports := sp.Reports[key]
	for _, x := range where(f.Servers, func(x control.FleetServer) bool { return !x.Self || x.Duplicate != "" }) {
		r, reported := reports[x.Name]
		the := "The name server " + x.Name
		switch {
		case x.Duplicate != "":
			e.doubts.add(fleetUnconfirmed, "Two name servers are called "+x.Name+".")
		case !x.Heard:
			e.doubts.add(fleetUnconfirmed, the+" is silent, and may still send users there.")
		case !reported:
			e.doubts.add(fleetUnconfirmed, the+" "+missing+".")
		case r.Unrecorded:
			e.doubts.add(fleetUnconfirmed, the+" has no record of its answers before the drain.")
		}
		served = append(served, r.Serves...)
	}
	// The reports stand in for monitoring, but only at the addresses that they list.
	e.doubts = where(e.doubts, func(d doubt) bool { return d.rank != serverUnmonitored })
	unlisted := where(e.unmonitored, func(host string) bool {
		addrs, _ := sp.Snapshot.Addresses([]byte(zonefile.Apex(host)))
		return !slices.ContainsFunc(addrs, func(a netip.Addr) bool { return slices.Contains(served, a) })
	})
	if len(unlisted) > 0 {
		// It may be one of the fleet's servers, but nothing proves which one answers there.
		e.doubts.add(serverUnmonitored,
			"No fleet server reports listening at "+join(unlisted)+", which may be a proxy or outside the fleet.")
	}
	return true
}

// askSecondaries queries each secondary for one of the names that no longer point to the nodes or sites.
// That reveals those that don't steer, whatever their software.
func (sp *serverPoll) askSecondaries(e *exposure, names []*name, addrs map[netip.Addr]bool, hosts map[string]bool, sites []*site) {
	names = where(names, func(n *name) bool { return !slices.Contains(e.steered, n.Name) })
	if len(names) == 0 {
		return
	}
	// A secondary that lacks pool= answers with the ordinary CNAME, whatever is down or drained.
	ordinary := func(n *name) bool {
		if n.census.Type != wire.TypeCNAME {
			return false
		}
		host, _, _ := wire.NextRecord(n.zoneSet().Records)
		return hosts[strings.ToLower(wire.NameString(host))]
	}
	// A follower is right even on a secondary that does not steer, so its answer proves nothing about other names.
	needsSteering := func(n *name) bool {
		_, follows := alias.FollowerAt(n.served.Zone, n.rule.Owner)
		return !follows
	}
	followers := where(names, func(n *name) bool { return !needsSteering(n) })
	names = where(names, needsSteering)
	slices.SortStableFunc(names, func(a, b *name) int {
		return cmp.Or(trueFirst(ordinary(a), ordinary(b)), trueFirst(a.addresses(), b.addresses()))
	})
	ctx, cancel := sp.limitQueries()
	defer cancel()
	servers, about := sp.secondariesFor(append(names, followers...))
	replies, errs := make([]cacheexpiry.Reply, len(servers)), make([]error, len(servers))
	var queries sync.WaitGroup
	for i, server := range servers {
		n := about[i]
		client := n.clientAt(addrs, hosts)
		queries.Go(func() { replies[i], errs[i] = sp.Ask(ctx, server, client, n.Name, n.census.Type) })
	}
	queries.Wait()
	for i, r := range replies {
		n := about[i]
		found := where(r.Addrs, func(a netip.Addr) bool { return addrs[a] })
		for _, a := range found {
			sp.Meter.CacheTracker.Seen(cacheexpiry.Offer{Key: cacheexpiry.Key{Addr: a, Zone: n.zone, Name: n.Name + ".", Type: n.census.Type}, TTL: r.TTL})
		}
		hasExtraRecords := r.Host == "" && !n.addresses() && r.Records > n.mostHosts()
		if errs[i] != nil {
			e.doubts.add(queryUnanswered, sp.fleet.theSecondary(servers[i].String())+" did not answer a query for "+n.Name+".")
		} else if len(found) > 0 || hosts[strings.ToLower(r.Host)] || sp.isAlias(n, r.Host, sites) || hasExtraRecords {
			e.bySecondary = true
			e.elsewhere = sp.fleet.theSecondary(servers[i].String()) + " still points " + n.Name +
				" there. It may not steer, or have other probe results."
			if sp.Status.Role.NameAt(servers[i].String()) == "" {
				e.unsteeredZone = n.zone
			}
		}
	}
}

// limitQueries returns a context that ends askTimeout after the survey's first query.
func (sp *serverPoll) limitQueries() (context.Context, context.CancelFunc) {
	sp.askUntil = cmp.Or(sp.askUntil, time.Now().Add(askTimeout))
	return context.WithDeadline(context.Background(), sp.askUntil)
}

// secondariesFor returns the secondaries that serve any of the names, and the first such name of each. Zones
// may have different secondaries.
func (sp *serverPoll) secondariesFor(names []*name) (servers []netip.AddrPort, about []*name) {
	seen := map[string]bool{}
	for _, n := range names {
		if seen[n.zone] {
			continue
		}
		seen[n.zone] = true
		for _, server := range sp.Secondaries(n.served.Domain()) {
			if !slices.Contains(servers, server) {
				servers, about = append(servers, server), append(about, n)
			}
		}
		if len(servers) >= len(sp.Peers.Peers) {
			break // usually the first zone has them all
		}
	}
	return servers, about
}

// isAlias reports whether host is a name's cname= for one of the sites, and no longer in its answers.
func (sp *serverPoll) isAlias(n *name, host string, sites []*site) bool {
	return host != "" && slices.ContainsFunc(report.Offers(sp.chooser, n.inputs, n.rule, n.census), func(o report.Offer) bool {
		return o.Out && strings.EqualFold(wire.NameString(o.Host), host) &&
			slices.ContainsFunc(sites, func(x *site) bool { return x.Label == o.Site })
	})
}

// unmonitored lists the hosts in a zone's NS set that are neither this server nor a monitored secondary.
func (sp *serverPoll) unmonitored(z *snapshot.Served) (hosts []string) {
	if z == nil || z.Zone == nil {
		return nil
	}
	secondary := z.Steering != nil && z.Steering.Copy
	set, _ := z.Zone.ApexNode().Set(wire.TypeNS)
	listed := false
	for host := range wire.Records(set.Records) {
		host = wire.AppendLower(nil, host)
		addrs := sp.addressesOf(host)
		switch {
		case slices.ContainsFunc(addrs, sp.Own):
			listed = true
		case includesAny(addrs, sp.assumedOff):
		case secondary || !includesAny(addrs, sp.Secondaries(z.Domain())):
			hosts = append(hosts, short(wire.NameString(host)))
		}
	}
	if listed || secondary {
		return hosts
	}
	// This server may be behind NAT. It is then the SOA's MNAME, or the only name server.
	if set.Count() == 1 && len(sp.Peers.Peers) == 0 {
		return nil
	}
	mname := short(wire.NameString(wire.AppendLower(nil, wire.Target(wire.TypeSOA, z.Zone.SOA().Data))))
	return where(hosts, func(host string) bool { return host != mname })
}

// addressesOf returns the known addresses of a name server, which is in lower-case wire form.
func (sp *serverPoll) addressesOf(host []byte) []netip.Addr {
	addrs, _ := sp.Snapshot.Addresses(host)
	if len(addrs) == 0 && sp.LookedUp != nil {
		return sp.LookedUp(host)
	}
	return addrs
}

// clientAt returns a client next to the given nodes, since those near this server may never be sent there.
func (n *name) clientAt(addrs map[netip.Addr]bool, hosts map[string]bool) (client netip.Addr) {
	for _, x := range slices.Backward(n.nodes) {
		if len(x.addrs) > 0 && addrs[x.addrs[0]] {
			client = x.addrs[0]
		} else if hosts[x.host] && len(x.site.nets) > 0 {
			client = x.site.nets[0].Addr()
		}
	}
	return client
}

// mostHosts returns how many MX or SRV records a steered answer can have. Flaky hosts count as live, because
// another name server may find them steady.
func (n *name) mostHosts() int { return max(n.census.Live, n.census.Up) + len(n.keptHosts()) }

// includesAny reports whether one of the servers has one of the addresses.
func includesAny(addrs []netip.Addr, servers []netip.AddrPort) bool {
	return slices.ContainsFunc(servers, func(at netip.AddrPort) bool { return slices.Contains(addrs, at.Addr()) })
}

func notMonitored(servers []string) string {
	if len(distinct(servers)) == 1 {
		return "server " + join(servers) + " is not monitored from here"
	}
	return "servers " + join(servers) + " are not monitored from here"
}

// doubt is a reason why it is unknown whether another name server still points to some nodes.
type doubt struct {
	rank doubtRank
	text string
}

// doubtRank decides which of several doubts the status shows: the highest.
type doubtRank int

const (
	noDoubt           doubtRank = iota
	secondaryCaughtUp           // a secondary was late, and its answers may still be cached
	serverUnmonitored           // nothing is known about a host in the NS records
	queryUnanswered             // a secondary did not answer our query
	fleetUnconfirmed            // a server of the fleet is silent, or its report proves nothing
	secondaryLate               // a secondary may lack the latest changes
	serverForeign               // the parent lists a server that is not ours
)

type doubts []doubt

func (list *doubts) add(rank doubtRank, text string) { *list = append(*list, doubt{rank, text}) }

// worst returns the last doubt of the highest rank, or the zero doubt if there is none.
func (list *doubts) worst() (worst doubt) {
	for _, d := range *list {
		if d.rank >= worst.rank {
			worst = d
		}
	}
	return worst
}
