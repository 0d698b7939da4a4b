package overview

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/operate/cached"
	"geodns/internal/steer"
)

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

// impact answers whether users notice that nodes are down, or with them all of a site.
func (s *survey) impact(nodes []*node, sites ...*site) impact {
	off := lostWithSites(s)
	if off == nil {
		return s.tracer.impactOnAll(nodes, sites...)
	}
	if s.survivors == nil {
		s.survivors = s.without(off)
		// A server that went with its site is not late.
		s.survivors.tracer.lagged = laggedNames(where(s.tracer.offers, func(o cached.Offer) bool { return o.ExpiresIfOff.IsZero() }), s.Now)
	}
	s.survivors.poll.askUntil = s.poll.askUntil // one limit covers all queries
	m := s.survivors.tracer.impactOnAll(nodes, sites...)
	s.poll.askUntil = s.survivors.poll.askUntil
	m.assumedOff = off
	return m
}

// unrecorded reports whether a drain outlived the record of answers, as after a lost store.
func (tr *tracer) unrecorded(d *control.Drain) bool {
	return tr.knownSince.Sub(d.From) > time.Second && tr.Now.Sub(d.From) < 24*time.Hour
}

// retired reports whether it is known that nothing that a drain covered is back in service, as after a rename. c may be nil.
func (tr *tracer) retired(d *control.Drain, c *coverage) bool {
	if c == nil {
		return tr.WasRetired != nil && tr.WasRetired(d)
	}
	tr.readOffers()
	return !slices.ContainsFunc(tr.offers, func(o cached.Offer) bool {
		leadsThere := o.Left.IsZero() && (c.addrs[o.Addr] || c.hosts[o.Host])
		// The drain never applied to other unsteered names, such as the machine's own.
		neverCovered := o.Plain && o.Name != "" && !c.names[short(o.Name)]
		return leadsThere && !neverCovered
	})
}

// plainName names the records of an unsteered offer. Without the type, MX records would suggest that a web site is down.
func plainName(o *cached.Offer) string {
	switch o.Type {
	case wire.TypeMX:
		return short(o.Name) + " MX"
	case wire.TypeSRV:
		return short(o.Name) + " SRV"
	}
	return short(o.Name)
}

// hasOtherMX reports whether an offer is part of an unsteered MX set with a host that senders can use instead.
// They skip a dead host by themselves (RFC 5321 5.1). gone reports whether an address or a host is on the nodes.
func (tr *tracer) hasOtherMX(o *cached.Offer, gone func(cached.Key) bool) bool {
	isCurrentMX := o.Plain && o.Type == wire.TypeMX && o.Left.IsZero()
	if !isCurrentMX {
		return false
	}
	owner, err := zonefile.ParseName(o.Name, nil)
	var name wire.Name
	if err != nil || !name.Set(owner) {
		return false
	}
	z, _ := tr.World.Zones.Find(&name, false)
	if z == nil || z.Zone == nil {
		return false
	}
	for data := range wire.Records(z.Zone.Set(owner, wire.TypeMX).Records) {
		if tr.canReplace(wire.AppendLower(nil, wire.Target(wire.TypeMX, data)), o, gone) {
			return true
		}
	}
	return false
}

// canReplace reports whether nothing is known that keeps a host from taking the mail that an offer leads to.
func (tr *tracer) canReplace(host []byte, o *cached.Offer, gone func(cached.Key) bool) bool {
	name := wire.NameString(host)
	if gone(cached.Key{Host: name}) || tr.byHost[name].outOfService() {
		return false
	}
	addrs, z := tr.World.Addresses(host)
	if z == nil {
		return true // its zone is served elsewhere
	}
	unusable := func(a netip.Addr) bool { return gone(cached.Key{Addr: a, Plain: true}) || tr.byAddr[a].outOfService() }
	// Many senders have only IPv4, and hardly any only IPv6.
	reachable := func(a netip.Addr) bool { return a.Is4() || o.Addr.Is6() }
	return !slices.ContainsFunc(addrs, unusable) && slices.ContainsFunc(addrs, reachable)
}

// unfiltered reports whether a name's answers have all its MX or SRV records, whatever their state.
func (n *name) unfiltered() bool { return n.census.Unfiltered && n.census.Stage.HasOwnRecords() }

// keptHosts returns the records that stay in a name's answers although they are down, drained or partly down.
// The ledger counts them as gone.
func (n *name) keptHosts() []steer.Member {
	if n.census.Kept == nil && !n.unfiltered() {
		return nil
	}
	return where(n.inputs.Members(n.rule, n.census.Type), func(x steer.Member) bool {
		inAnswers := n.unfiltered() || slices.Contains(n.census.Kept, x.Host)
		return inAnswers && x.At(n.census.Stage) != steer.Eligible
	})
}

// needsIPv4 reports whether a name's answers have a host that has lost IPv6, and no other host to replace it.
func (n *name) needsIPv4() bool {
	if n.withoutIPv6 == nil {
		return false
	}
	worksOverIPv6 := func(a steer.Member) bool { return a.Addr.Is6() && a.At(steer.PartlyLive) == steer.Eligible }
	return !slices.ContainsFunc(n.keptHosts(), func(x steer.Member) bool { return slices.ContainsFunc(x.Addresses(), worksOverIPv6) })
}

// unsteadyHosts is like keptHosts, but includes the flaky hosts, which a census counts as live.
func (tp *topology) unsteadyHosts(n *name) (hosts []steer.Member) {
	if n.rule.Kind() != steer.Targets {
		return nil
	}
	var trace steer.Trace
	tp.chooser.Reset()
	tp.chooser.FilterHosts(n.inputs, n.rule, &trace)
	for i, x := range n.inputs.Members(n.rule, n.census.Type) {
		inAnswers := n.unfiltered() || slices.Contains(trace.Candidates, uint16(i))
		if inAnswers && x.At(steer.Steady) != steer.Eligible {
			hosts = append(hosts, x)
		}
	}
	return hosts
}

func (n *name) stayingHosts() []steer.Member { return slices.Concat(n.keptHosts(), n.withoutIPv6) }

// hostsOn returns the hosts that are one of the nodes, or have an address of one.
func hostsOn(nodes []*node, hosts []steer.Member) []steer.Member {
	return where(hosts, func(host steer.Member) bool {
		return slices.ContainsFunc(nodes, func(n *node) bool {
			isOfNode := func(a steer.Member) bool { return slices.Contains(n.addrs, a.Addr) }
			return n.host == host.Host || slices.ContainsFunc(host.Addresses(), isOfNode)
		})
	})
}

// keepsHosts reports whether hosts on the nodes stay in answers.
func keepsHosts(nodes []*node) bool {
	return usedBy(nodes, func(n *name) bool { return hostsOn(nodes, n.stayingHosts()) != nil })
}
