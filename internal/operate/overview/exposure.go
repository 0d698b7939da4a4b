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
	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/operate/cached"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/world"
)

// askTimeout limits the time that one overview spends on queries to secondaries.
const askTimeout = 3 * time.Second

// tracer finds the answers, current or cached, that lead clients to some nodes.
type tracer struct {
	*topology
	fleet    *fleetView
	poll     *serverPoll
	problems problemList
	// offers and knownSince come from the Ledger, on first use.
	offers     []cached.Offer
	knownSince time.Time
	lagged     map[string]bool // see laggedNames
}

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
	// bySecondary and byMember are set if such a name server still points to the nodes, and elsewhere is a sentence about it.
	bySecondary, byMember bool
	elsewhere             string
	// doubts explains why that is unknown.
	doubts doubts
	// lagging is set if a secondary that still responds may lack the latest changes.
	lagging bool
	// unmonitored lists the name servers that are not monitored.
	unmonitored []string
	zones       map[string]bool // the zones that use the nodes, or did
}

// exposure examines nodes, and all else that belongs to the sites.
func (tr *tracer) exposure(nodes []*node, sites ...*site) (e exposure) {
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
			labelled := o.Site == x.Label && (len(tr.byLabel[x.Label]) == 1 || zones[o.Zone])
			return labelled || tr.inside(x, o.Addr)
		}
		toNode := addrs[o.Addr] || (o.Plain && listed[o.Addr])
		return toNode || hosts[o.Host] || slices.ContainsFunc(sites, here)
	}
	tr.readOffers()
	for _, o := range tr.offers {
		if !leadsThere(o.Key) {
			continue
		}
		if tr.hasOtherMX(&o, leadsThere) {
			e.withOtherMX = append(e.withOtherMX, plainName(&o))
		} else {
			tr.addOffer(&e, &o)
		}
		zones[o.Zone] = true
	}
	for _, list := range []*[]string{&e.steered, &e.unchecked, &e.plain, &e.withOtherMX} {
		slices.Sort(*list)
	}
	for _, p := range tr.Peers.Peers {
		concerned := !p.Silent.IsZero() || p.ListAll > len(p.List) ||
			slices.ContainsFunc(p.List, func(z control.PeerZone) bool { return zones[z.Zone] })
		if text, _ := tr.fleet.peerProblem(&p); text != "" && concerned {
			e.doubts.add(secondaryLate, tr.fleet.theSecondary(p.Address)+" "+text+".")
		}
	}
	if e.doubts.worst().rank != secondaryLate {
		tr.poll.askSecondaries(&e, names, addrs, hosts, sites)
	}
	for zone := range zones {
		e.unmonitored = append(e.unmonitored, tr.poll.unmonitored(tr.byName[zone])...)
	}
	slices.Sort(e.unmonitored)
	if len(e.unmonitored) > 0 {
		e.doubts.add(serverUnmonitored, "The name "+notMonitored(e.unmonitored)+".")
	}
	if tr.problems.delegatesElsewhere(zones) {
		e.doubts.add(serverForeign, "The delegation is wrong, so another name server may still send users there.")
	}
	e.zones = zones
	return e
}

func (tr *tracer) readOffers() {
	if tr.offers == nil {
		tr.offers, tr.knownSince = tr.Meter.Ledger.Offers()
		tr.lagged = laggedNames(tr.offers, tr.Now)
	}
}

func notMonitored(servers []string) string {
	if len(distinct(servers)) == 1 {
		return "server " + join(servers) + " is not monitored from here"
	}
	return "servers " + join(servers) + " are not monitored from here"
}

func (e *exposure) byOthers() bool { return e.bySecondary || e.byMember }

func (tr *tracer) addOffer(e *exposure, o *cached.Offer) {
	name := short(o.Name)
	switch {
	case !o.Left.IsZero():
		e.spareExpires = due.Later(e.spareExpires, o.Expires)
		if !o.Spare || tr.madeBySecondary(o) {
			// A silent secondary is a doubt. As an expiry, it would be one TTL from now for as long as it is silent.
			e.expires = due.Later(e.expires, cmp.Or(o.ExpiresIfOff, o.Expires))
		}
		if o.Late.IsValid() {
			e.lagging = e.lagging || o.ExpiresIfOff.IsZero()
			e.doubts.add(secondaryLate, tr.fleet.theSecondary(o.Late.String())+" may not have the latest changes.")
		}
	case o.Spare:
		// With an older version, a secondary may have had no live node, and answered with a dead one or the last resort.
		if !o.Checked && tr.lagged[o.Name] {
			e.doubts.add(secondaryCaughtUp, "A secondary got changes late, so it may have sent users there.")
		}
	case o.Plain:
		e.plain = append(e.plain, cmp.Or(plainName(o), otherNames))
	case o.Checked, tr.brokenNames[name]: // the users of a broken name get errors on any node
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
func (tr *tracer) madeBySecondary(o *cached.Offer) bool {
	n := tr.byAddr[o.Addr]
	failedLater := n != nil && n.failure != nil && n.failure.Since.After(o.Left)
	return o.Prolonged() && failedLater && !tr.unusedStandby(n, o)
}

// unusedStandby reports whether a node was a healthy standby when its spare offer was withdrawn, and an earlier step of
// the failover has been up ever since. A secondary then had no reason to send clients to the node.
func (tr *tracer) unusedStandby(n *node, o *cached.Offer) bool {
	at := slices.IndexFunc(n.names, func(of *name) bool { return of.Name == short(o.Name) && of.census.Type == o.Type })
	if !o.Checked || at < 0 || n.names[at].inputs.Slots == nil {
		return false
	}
	of := n.names[at]
	members := of.inputs.Members(of.rule, o.Type)
	own := slices.IndexFunc(members, func(x steer.Member) bool { return x.Addr == o.Addr })
	changed := func(local uint32) bool { return !tr.Target(of.inputs.Slots[local]).Since.Before(o.Left) }
	return own >= 0 && slices.ContainsFunc(members, func(x steer.Member) bool {
		earlier := !x.Stray() && x.Step() < members[own].Step()
		return earlier && x.At(steer.Normal) == steer.Eligible && !slices.ContainsFunc(x.Targets, changed)
	})
}

// plainText names the unsteered names. The ledger keeps only the first few of an address.
func (e *exposure) plainText() string {
	if len(e.plain) == 0 {
		return ""
	}
	if names := distinct(e.plain); names[len(names)-1] == otherNames {
		return names[0] + " and other unsteered names still point there."
	}
	return clause(e.plain, "is not steered and still points", "are not steered and still point") + " there."
}

// inside reports whether an address that is not another site's node is in a site's networks, and in no
// narrower network of another site.
func (tp *topology) inside(x *site, a netip.Addr) bool {
	bits := func(x *site) (longest int) {
		for _, n := range x.nets {
			if n.Contains(a) {
				longest = max(longest, n.Bits()+1)
			}
		}
		return longest
	}
	own := bits(x)
	n := tp.byAddr[a]
	ofOtherSite := n != nil && n.site != x && n.site.ID != ""
	if own == 0 || ofOtherSite {
		return false
	}
	return !slices.ContainsFunc(tp.sites, func(o *site) bool { return bits(o) > own })
}

// serverPoll finds out where the other name servers send clients, by their reports and by queries.
type serverPoll struct {
	*topology
	fleet      *fleetView
	clock      clock
	askUntil   time.Time
	assumedOff []netip.AddrPort // the name servers that survey.without has left out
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
	slices.SortStableFunc(names, func(a, b *name) int {
		return cmp.Or(trueFirst(ordinary(a), ordinary(b)), trueFirst(a.addresses(), b.addresses()))
	})
	sp.askUntil = cmp.Or(sp.askUntil, time.Now().Add(askTimeout))
	ctx, cancel := context.WithDeadline(context.Background(), sp.askUntil)
	defer cancel()
	servers, about := sp.secondariesFor(names)
	replies, errs := make([]cached.Reply, len(servers)), make([]error, len(servers))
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
			sp.Meter.Ledger.Seen(cached.Offer{Key: cached.Key{Addr: a, Zone: n.zone, Name: n.Name + ".", Type: n.census.Type}, TTL: r.TTL})
		}
		hasExtraRecords := r.Host == "" && !n.addresses() && r.Records > n.mostHosts()
		if errs[i] != nil {
			e.doubts.add(queryUnanswered, sp.fleet.theSecondary(servers[i].String())+" did not answer a query for "+n.Name+".")
		} else if len(found) > 0 || hosts[strings.ToLower(r.Host)] || sp.isAlias(n, r.Host, sites) || hasExtraRecords {
			e.bySecondary = true
			e.elsewhere = sp.fleet.theSecondary(servers[i].String()) + " still points " + n.Name +
				" there. It may not steer, or have other probe results."
		}
	}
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
		for _, server := range sp.Secondaries(n.served.Apex()) {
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
func (sp *serverPoll) isAlias(n *name, host string, sites []*site) bool {
	return host != "" && slices.ContainsFunc(report.Offers(sp.chooser, n.inputs, n.rule, n.census), func(o report.Offer) bool {
		return o.Out && strings.EqualFold(wire.NameString(o.Host), host) &&
			slices.ContainsFunc(sites, func(x *site) bool { return x.Label == o.Site })
	})
}

func (n *name) addresses() bool { return n.census.Type == wire.TypeA || n.census.Type == wire.TypeAAAA }

// unmonitored lists the hosts in a zone's NS set that are neither this server nor a monitored secondary.
func (sp *serverPoll) unmonitored(z *world.Served) (hosts []string) {
	if z == nil || z.Zone == nil {
		return nil
	}
	secondary := z.Steering != nil && z.Steering.Copy
	set, _ := z.Zone.ApexNode().Set(wire.TypeNS)
	listed := false
	for host := range wire.Records(set.Records) {
		host = wire.AppendLower(nil, host)
		addrs, _ := sp.World.Addresses(host)
		if len(addrs) == 0 && sp.LookedUp != nil {
			addrs = sp.LookedUp(host)
		}
		switch {
		case slices.ContainsFunc(addrs, sp.Own):
			listed = true
		case includesAny(addrs, sp.assumedOff):
		case secondary || !includesAny(addrs, sp.Secondaries(z.Apex())):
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

// includesAny reports whether one of the servers has one of the addresses.
func includesAny(addrs []netip.Addr, servers []netip.AddrPort) bool {
	return slices.ContainsFunc(servers, func(at netip.AddrPort) bool { return slices.Contains(addrs, at.Addr()) })
}

// impact is the effect on users of nodes that are down.
type impact struct {
	exposure
	nodes []*node
	// Of the names that use the nodes, dead have no live node, unprobed rely on nodes that are not probed, withoutIPv6
	// have only hosts that lost IPv6, and queued have a backup MX that may have to keep the mail.
	dead, unprobed, withoutIPv6, queued []*name
	// keepsHosts is set if hosts on the nodes stay in answers.
	keepsHosts bool
	// assumedOff lists the name servers that count as lost with their sites.
	assumedOff []absentee
}

// isOngoing reports whether this server's steered answers still lead to errors.
func (m *impact) isOngoing() bool { return len(m.dead) > 0 || len(m.unchecked) > 0 }

func (m *impact) stopsMail() bool { return len(m.queued) > 0 && m.keepsHosts }

// lacksHosts reports whether the remaining hosts cannot serve some users until the nodes are back.
func (m *impact) lacksHosts() bool { return m.stopsMail() || len(m.withoutIPv6) > 0 }

func (m *impact) outlastsCaches() bool { return len(m.plain) > 0 || len(m.queued) > 0 || m.keepsHosts }

// isOver reports whether nothing but cached answers can lead to errors, on any name server.
func (m *impact) isOver() bool {
	isKnown := len(m.unprobed) == 0 && len(m.doubts) == 0
	goesOn := m.isOngoing() || m.byOthers() || m.lacksHosts() || m.outlastsCaches()
	return isKnown && !goesOn
}

// describeLack says what the remaining hosts cannot do, or returns "".
func describeLack(m *impact) string {
	if m.stopsMail() {
		return "Mail for " + join(m.queued) + " is not being delivered."
	}
	return needsIPv4Text(m.nodes)
}

// programsKeep qualifies the claim that old answers have expired. Chromium keeps an address for a minute,
// whatever its TTL, and many programs keep it until they restart.
const programsKeep = "Some programs keep an address longer."

// impactOnAll is like impact, but needs to know the answers of every name server in the survey.
func (tr *tracer) impactOnAll(nodes []*node, sites ...*site) impact {
	all := nodes
	for _, x := range sites {
		all = x.nodes
	}
	names := namesUsing(nodes)
	m := impact{
		exposure: tr.exposure(all, sites...), nodes: nodes, keepsHosts: keepsHosts(nodes),
		dead: namesOf(nodes, (*node).deadNames), withoutIPv6: where(names, (*name).needsIPv4),
		unprobed: where(names, func(n *name) bool { return n.refused }),
		queued:   where(names, func(n *name) bool { return n.census.Queued }),
	}
	if m.doubts.worst().rank == serverUnmonitored {
		tr.poll.askFleet(&m.exposure, &m.expires, outageKey(all), "has not reported the same failure")
	} else {
		tr.poll.addReports(&m.exposure, &m.expires, outageKey(all)) // so that all servers judge by the same facts
	}
	return m
}

// describeImpact answers control.UsersQuestion.
func describeImpact(s *survey, m *impact) control.Advice {
	a := summariseImpact(s, m)
	a.Long = sentences(a.Long, needsIPv4Text(m.nodes), m.plainText(), m.otherMXText())
	if len(m.queued) > 0 {
		a.Long = sentences(a.Long, "The backup MX keeps the mail for "+join(m.queued)+" while it cannot reach the main one.")
	}
	if m.assumedOff != nil && m.isOver() {
		labels := lists.Map(m.assumedOff, func(a absentee) string { return a.label })
		a.Long = sentences(a.Long, "This assumes that "+clause(labels, "is down with its site.", "are down with their sites."))
	}
	return a
}

func summariseImpact(s *survey, m *impact) control.Advice {
	doubt := m.doubts.worst()
	cached := m.expires.After(s.Now)
	failed := slices.MinFunc(m.nodes, func(a, b *node) int { return a.failure.Since.Compare(b.failure.Since) }).failure.Since
	until := s.clock.deadline(m.expires)
	switch {
	case len(m.dead) > 0 && allAre(m.dead, staysOnRecoveringNodes):
		return usersOfRecovery()
	case len(m.dead) > 0:
		return users("Yes.", noneLive(m.dead, "no live node"))
	case len(m.unchecked) > 0:
		return users("Possibly.", clause(m.unchecked, "has", "have")+" no health check and can still send users there.")
	case m.byOthers():
		return users("Yes, some.", m.elsewhere)
	case len(m.withoutIPv6) > 0 && cached:
		return users("Yes, some.", "Resolvers may have the old addresses cached until "+until+".")
	case len(m.withoutIPv6) > 0:
		return users("Yes, some.", "")
	case len(m.unprobed) > 0:
		return users("Unknown.", clause(m.unprobed, "now relies", "now rely")+" on nodes that are not probed.")
	case doubt.rank != noDoubt && cached:
		return users("Some, until "+until+" or later.", "Resolvers may still have the old addresses cached. "+doubt.text)
	case doubt.rank != noDoubt:
		return users("Unknown.", doubt.text+" This server's old answers have expired.")
	case m.outlastsCaches() && cached:
		return users("Some.", "Resolvers may have the old addresses cached until "+until+".")
	case len(m.queued) > 0:
		return users("Mail may be delayed.", "")
	case m.keepsHosts:
		return users("Possibly.", "Some clients are still sent there.")
	case len(m.plain) > 0:
		return users("Only those of unsteered names.", "")
	case cached:
		return users("Some, until "+until+".", "Resolvers may still have the old addresses cached. New answers are good.")
	case m.expires.IsZero() || m.expires.Before(failed):
		return users("No.", "No recent answer pointed there.")
	}
	return users("Not any more.", sentences("The last old answers expired at "+until+".", programsKeep))
}
