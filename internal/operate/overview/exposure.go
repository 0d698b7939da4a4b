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
	"geodns/internal/dns/wire"
	"geodns/internal/operate/cached"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/world"
)

// askTimeout limits the time that one overview spends on queries to secondaries.
const askTimeout = 3 * time.Second

// otherNames stands for the names that the ledger leaves out. It sorts last.
const otherNames = "\xff"

// exposure holds the facts about how clients can reach some nodes. Every claim about users, or about
// switching nodes off, follows from it.
type exposure struct {
	// steered lists the steered names that point to the nodes, and unchecked those among them that do
	// so without a passing health check. plain lists the unsteered names.
	steered, unchecked, plain []string
	// withOtherMX lists the unsteered MX sets that also have a host elsewhere. They do not count as plain.
	withOtherMX []string
	// expires is when the last answer that no longer goes out expires, or zero if none is known.
	// spareExpires also covers answers that a name server with other probe results could have given.
	expires, spareExpires time.Time
	// elsewhere is a sentence about a name server that still points to the nodes. doubts explains why
	// that is unknown.
	elsewhere string
	doubts    doubts
	// reported is set if elsewhere comes from the report of a server in the fleet.
	reported bool
	// lagging is set if a secondary that still responds may lack the latest changes.
	lagging bool
	// unmonitored lists the name servers that are not monitored.
	unmonitored []string
	zones       map[string]bool // the zones that use the nodes, or did
}

// exposure examines nodes, and all else that belongs to the sites.
func (s *survey) exposure(nodes []*node, sites ...*site) (e exposure) {
	addrs := map[netip.Addr]bool{}
	listed := map[netip.Addr]bool{}
	hosts := map[string]bool{}
	zones := map[string]bool{}
	names := namesUsing(nodes, sites...)
	for _, n := range nodes {
		for _, a := range n.addrs {
			addrs[a] = true
		}
		for _, a := range n.listed {
			listed[a] = true
		}
		if n.host != "" {
			hosts[n.host] = true
		}
	}
	for _, n := range names {
		zones[n.zone] = true
	}
	leadsThere := func(o cached.Key) bool {
		here := func(x *site) bool {
			// Where several sites share a label, the zone tells them apart.
			labelled := o.Site == x.Label && (len(s.byLabel[x.Label]) == 1 || zones[o.Zone])
			return labelled || s.inside(x, o.Addr)
		}
		toNode := addrs[o.Addr] || (o.Plain && listed[o.Addr])
		return toNode || hosts[o.Host] || slices.ContainsFunc(sites, here)
	}
	s.readOffers()
	for _, o := range s.offers {
		if !leadsThere(o.Key) {
			continue
		}
		if s.hasOtherMX(&o, leadsThere) {
			e.withOtherMX = append(e.withOtherMX, plainName(&o))
		} else {
			e.add(s, &o)
		}
		zones[o.Zone] = true
	}
	for _, list := range []*[]string{&e.steered, &e.unchecked, &e.plain, &e.withOtherMX} {
		slices.Sort(*list)
	}
	for _, p := range s.Peers.Peers {
		concerned := !p.Silent.IsZero() || p.ListAll > len(p.List) ||
			slices.ContainsFunc(p.List, func(z control.PeerZone) bool { return zones[z.Zone] })
		if text, _ := s.peerProblem(&p); text != "" && concerned {
			e.doubts.add(secondaryLate, theSecondary(s, p.Address)+" "+text+".")
		}
	}
	if e.doubts.worst().rank != secondaryLate {
		s.askSecondaries(&e, names, addrs, hosts, sites)
	}
	for zone := range zones {
		e.unmonitored = append(e.unmonitored, s.unmonitored(s.byName[zone])...)
	}
	slices.Sort(e.unmonitored)
	if len(e.unmonitored) > 0 {
		e.doubts.add(serverUnmonitored, "The name "+notMonitored(e.unmonitored)+".")
	}
	if s.delegatesElsewhere(zones) {
		e.doubts.add(serverForeign, "The delegation is wrong, so another name server may still send users there.")
	}
	e.zones = zones
	return e
}

func (s *survey) readOffers() {
	if s.offers == nil {
		s.offers, s.knownSince = s.Meter.Ledger.Offers()
		s.lagged = laggedNames(s.offers, s.Now)
	}
}

func notMonitored(servers []string) string {
	if len(distinct(servers)) == 1 {
		return "server " + join(servers) + " is not monitored from here"
	}
	return "servers " + join(servers) + " are not monitored from here"
}

func (e *exposure) add(s *survey, o *cached.Offer) {
	name := short(o.Name)
	switch {
	case !o.Left.IsZero():
		e.spareExpires = due.Later(e.spareExpires, o.Expires)
		if !o.Spare || s.madeBySecondary(o) {
			// A silent secondary is a doubt. As an expiry, it would be one TTL from now for as long as it is silent.
			e.expires = due.Later(e.expires, cmp.Or(o.ExpiresIfOff, o.Expires))
		}
		if o.Late.IsValid() {
			e.lagging = e.lagging || o.ExpiresIfOff.IsZero()
			e.doubts.add(secondaryLate, theSecondary(s, o.Late.String())+" may not have the latest changes.")
		}
	case o.Spare:
		// With an older version, a secondary may have had no live node, and answered with a dead one or the last resort.
		if !o.Checked && s.lagged[o.Name] {
			e.doubts.add(secondaryCaughtUp, "A secondary got changes late, so it may have sent users there.")
		}
	case o.Plain:
		e.plain = append(e.plain, cmp.Or(plainName(o), otherNames))
	case o.Checked, s.brokenNames[name]: // the users of a broken name get errors on any node
		e.steered = append(e.steered, name)
	default:
		e.steered, e.unchecked = append(e.steered, name), append(e.unchecked, name)
	}
}

// laggedNames returns the names for which resolvers may still have an answer of a secondary that was late.
func laggedNames(offers []cached.Offer, now time.Time) map[string]bool {
	names := map[string]bool{}
	for _, o := range offers {
		if !o.Spare && o.Expires.After(now) && (o.Late.IsValid() || o.Prolonged()) {
			names[o.Name] = true
		}
	}
	return names
}

// madeBySecondary reports whether a spare offer probably reached clients: a secondary was late to withdraw it, and the
// node failed after this server withdrew the offer.
func (s *survey) madeBySecondary(o *cached.Offer) bool {
	n := s.byAddr[o.Addr]
	failedLater := n != nil && n.failure != nil && n.failure.Since.After(o.Left)
	return o.Prolonged() && failedLater && !s.unusedStandby(n, o)
}

// unusedStandby reports whether a node was a healthy standby when its spare offer was withdrawn, and an earlier step of
// the failover has been up ever since. A secondary then had no reason to send clients to the node.
func (s *survey) unusedStandby(n *node, o *cached.Offer) bool {
	at := slices.IndexFunc(n.names, func(of *name) bool { return of.Name == short(o.Name) && of.census.Type == o.Type })
	if !o.Checked || at < 0 || n.names[at].inputs.Slots == nil {
		return false
	}
	of := n.names[at]
	members := of.inputs.Members(of.rule, o.Type)
	own := slices.IndexFunc(members, func(x steer.Member) bool { return x.Addr == o.Addr })
	changed := func(local uint32) bool { return !s.Target(of.inputs.Slots[local]).Since.Before(o.Left) }
	return own >= 0 && slices.ContainsFunc(members, func(x steer.Member) bool {
		earlier := !x.Stray() && x.Step() < members[own].Step()
		return earlier && x.At(steer.Normal) == steer.Eligible && !slices.ContainsFunc(x.Targets, changed)
	})
}

// plainText names the unsteered names. The ledger keeps only the first few of an address.
func (e *exposure) plainText() string {
	if names := distinct(e.plain); names[len(names)-1] == otherNames {
		return names[0] + " and other unsteered names still point there."
	}
	return clause(e.plain, "is not steered and still points", "are not steered and still point") + " there."
}

// inside reports whether an address that is not another site's node is in a site's networks, and in no
// narrower network of another site.
func (s *survey) inside(x *site, a netip.Addr) bool {
	bits := func(x *site) (longest int) {
		for _, n := range x.nets {
			if n.Contains(a) {
				longest = max(longest, n.Bits()+1)
			}
		}
		return longest
	}
	own := bits(x)
	n := s.byAddr[a]
	ofOtherSite := n != nil && n.site != x && n.site.ID != ""
	if own == 0 || ofOtherSite {
		return false
	}
	return !slices.ContainsFunc(s.sites, func(o *site) bool { return bits(o) > own })
}

// askSecondaries queries each secondary for one of the names that no longer point to the nodes or sites.
// That reveals those that don't steer, whatever their software.
func (s *survey) askSecondaries(e *exposure, names []*name, addrs map[netip.Addr]bool, hosts map[string]bool, sites []*site) {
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
	slices.SortStableFunc(names, func(a, b *name) int {
		return cmp.Or(trueFirst(ordinary(a), ordinary(b)), trueFirst(a.addresses(), b.addresses()))
	})
	s.askUntil = cmp.Or(s.askUntil, time.Now().Add(askTimeout))
	ctx, cancel := context.WithDeadline(context.Background(), s.askUntil)
	defer cancel()
	servers, about := s.secondariesFor(names)
	replies, errs := make([]cached.Reply, len(servers)), make([]error, len(servers))
	var queries sync.WaitGroup
	for i, server := range servers {
		n := about[i]
		client := n.clientAt(addrs, hosts)
		queries.Go(func() { replies[i], errs[i] = s.Ask(ctx, server, client, n.Name, n.census.Type) })
	}
	queries.Wait()
	for i, r := range replies {
		n := about[i]
		found := where(r.Addrs, func(a netip.Addr) bool { return addrs[a] })
		for _, a := range found {
			s.Meter.Ledger.Seen(cached.Offer{Key: cached.Key{Addr: a, Zone: n.zone, Name: n.Name + ".", Type: n.census.Type}, TTL: r.TTL})
		}
		hasExtraRecords := r.Host == "" && !n.addresses() && r.Records > n.mostHosts()
		if errs[i] != nil {
			e.doubts.add(queryUnanswered, theSecondary(s, servers[i].String())+" did not answer a query for "+n.Name+".")
		} else if len(found) > 0 || hosts[strings.ToLower(r.Host)] || s.isAlias(n, r.Host, sites) || hasExtraRecords {
			e.elsewhere = theSecondary(s, servers[i].String()) + " still points " + n.Name +
				" there. It may not steer, or have other probe results."
		}
	}
}

// secondariesFor returns the secondaries that serve any of the names, and the first such name of each. Zones
// may have different secondaries.
func (s *survey) secondariesFor(names []*name) (servers []netip.AddrPort, about []*name) {
	seen := map[string]bool{}
	for _, n := range names {
		if seen[n.zone] {
			continue
		}
		seen[n.zone] = true
		for _, server := range s.Secondaries(n.served.Apex()) {
			if !slices.Contains(servers, server) {
				servers, about = append(servers, server), append(about, n)
			}
		}
		if len(servers) >= len(s.Peers.Peers) {
			break // usually the first zone has them all
		}
	}
	return servers, about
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

// isAlias reports whether host is a name's cname= for one of the sites, and no longer in its answers.
func (s *survey) isAlias(n *name, host string, sites []*site) bool {
	return host != "" && slices.ContainsFunc(report.Offers(s.chooser, n.inputs, n.rule, n.census), func(o report.Offer) bool {
		return o.Out && strings.EqualFold(wire.NameString(o.Host), host) &&
			slices.ContainsFunc(sites, func(x *site) bool { return x.Label == o.Site })
	})
}

func (n *name) addresses() bool { return n.census.Type == wire.TypeA || n.census.Type == wire.TypeAAAA }

// unmonitored lists the hosts in a zone's NS set that are neither this server nor a monitored secondary.
func (s *survey) unmonitored(z *world.Served) (hosts []string) {
	if z == nil || z.Zone == nil {
		return nil
	}
	secondary := z.Steering != nil && z.Steering.Copy
	set, _ := z.Zone.ApexNode().Set(wire.TypeNS)
	listed := false
	for host := range wire.Records(set.Records) {
		host = wire.AppendLower(nil, host)
		addrs, _ := s.World.Addresses(host)
		if len(addrs) == 0 && s.LookedUp != nil {
			addrs = s.LookedUp(host)
		}
		switch {
		case slices.ContainsFunc(addrs, s.Own):
			listed = true
		case includesAny(addrs, s.assumedOff):
		case secondary || !includesAny(addrs, s.Secondaries(z.Apex())):
			hosts = append(hosts, short(wire.NameString(host)))
		}
	}
	if listed || secondary {
		return hosts
	}
	// This server may be behind NAT. It is then the SOA's MNAME, or the only name server.
	if set.Count() == 1 && len(s.Peers.Peers) == 0 {
		return nil
	}
	mname := short(wire.NameString(wire.AppendLower(nil, wire.Target(wire.TypeSOA, z.Zone.SOA().Data))))
	return where(hosts, func(host string) bool { return host != mname })
}

// includesAny reports whether one of the servers has one of the addresses.
func includesAny(addrs []netip.Addr, servers []netip.AddrPort) bool {
	return slices.ContainsFunc(servers, func(at netip.AddrPort) bool { return slices.Contains(addrs, at.Addr()) })
}

// impact is the effect on users of nodes that are down.
type impact struct {
	control.Advice
	exposure
	// ongoing is set if this server's steered answers still lead to errors. over is set if nothing but
	// cached answers can, on any name server.
	ongoing, over bool
	// kept is a sentence about the hosts on the nodes that stay in answers, or "".
	kept string
	// needsIPv4 is a sentence about the names that are left with hosts without IPv6, or "".
	needsIPv4 string
	// unserved says what the remaining hosts cannot do for users until the nodes are back, or is "".
	unserved string
}

// programsKeep qualifies the claim that old answers have expired. Chromium keeps an address for a minute,
// whatever its TTL, and many programs keep it until they restart.
const programsKeep = "Some programs keep an address longer."

// impactOnAll is like impact, but needs to know the answers of every name server in the survey.
func (s *survey) impactOnAll(nodes []*node, sites ...*site) impact {
	all := nodes
	for _, x := range sites {
		all = x.nodes
	}
	m := impact{exposure: s.exposure(all, sites...), kept: keptText(nodes), needsIPv4: needsIPv4Text(nodes)}
	if m.doubts.worst().rank == serverUnmonitored {
		s.askFleet(&m.exposure, &m.expires, outageKey(all), "has not reported the same failure")
	} else {
		s.addReports(&m.exposure, &m.expires, outageKey(all)) // so that all servers judge by the same facts
	}
	doubt := m.doubts.worst()
	dead := namesOf(nodes, (*node).deadNames)
	cached := m.expires.After(s.Now)
	unsure := namesOf(nodes, func(n *node) []*name { return where(n.names, func(of *name) bool { return of.refused }) })
	failed := slices.MinFunc(nodes, func(a, b *node) int { return a.failure.Since.Compare(b.failure.Since) }).failure.Since
	until := s.deadline(m.expires)
	queued := queuedNames(nodes)
	m.unserved = m.needsIPv4
	if len(queued) > 0 && m.kept != "" {
		m.unserved = "Mail for " + join(queued) + " is not being delivered."
	}
	outlastsCaches := len(m.plain) > 0 || len(queued) > 0 || m.kept != ""
	switch {
	case len(dead) > 0 && allAre(dead, staysOnRecoveringNodes):
		m.Advice, m.ongoing = usersOfRecovery(), true
	case len(dead) > 0:
		m.Advice, m.ongoing = users("Yes.", noneLive(dead, "no live node")), true
	case len(m.unchecked) > 0:
		m.Advice = users("Possibly.", clause(m.unchecked, "has", "have")+" no health check and can still send users there.")
		m.ongoing = true
	case m.elsewhere != "":
		m.Advice = users("Yes, some.", m.elsewhere)
	case m.needsIPv4 != "" && cached:
		m.Advice = users("Yes, some.", "Resolvers may have the old addresses cached until "+until+".")
	case m.needsIPv4 != "":
		m.Advice = users("Yes, some.", "")
	case len(unsure) > 0:
		m.Advice = users("Unknown.", clause(unsure, "now relies", "now rely")+" on nodes that are not probed.")
	case doubt.rank != noDoubt && cached:
		m.Advice = users("Some, until "+until+" or later.", "Resolvers may still have the old addresses cached. "+doubt.text)
	case doubt.rank != noDoubt:
		m.Advice = users("Unknown.", doubt.text+" This server's old answers have expired.")
	case outlastsCaches && cached:
		m.Advice = users("Some.", "Resolvers may have the old addresses cached until "+until+".")
	case len(queued) > 0:
		m.Advice = users("Mail may be delayed.", "")
	case m.kept != "":
		m.Advice = users("Possibly.", "Some clients are still sent there.")
	case len(m.plain) > 0:
		m.Advice = users("Only those of unsteered names.", "")
	case cached:
		m.Advice, m.over = users("Some, until "+until+".", "Resolvers may still have the old addresses cached. New answers are good."), true
	case m.expires.IsZero() || m.expires.Before(failed):
		m.Advice, m.over = users("No.", "No recent answer pointed there."), true
	default:
		m.Advice, m.over = users("Not any more.", sentences("The last old answers expired at "+until+".", programsKeep)), true
	}
	m.Long = sentences(m.Long, m.needsIPv4)
	if len(m.plain) > 0 {
		m.Long = sentences(m.Long, m.plainText())
	}
	m.Long = sentences(m.Long, m.otherMXText())
	if len(queued) > 0 {
		m.Long = sentences(m.Long, "The backup MX keeps the mail for "+join(queued)+" while it cannot reach the main one.")
	}
	return m
}
