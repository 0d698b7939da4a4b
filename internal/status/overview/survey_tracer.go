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
	"geodns/internal/status/cacheexpiry"
	"geodns/internal/steer"
)

// tracer finds the answers, current or cached, that lead clients to some nodes.
type tracer struct {
	*topology
	fleet    *fleetView
	poll     *serverPoll
	problems problemList
	// offers and knownSince come from the cache tracker, on first use.
	offers     []cacheexpiry.Offer
	knownSince time.Time
	lagged     map[string]bool // see laggedNames
}

// otherNames stands for the names that the cache tracker leaves out. It sorts last.
const otherNames = "\xff"

// exposure holds the facts about how clients can reach some nodes. Every claim about users, or about
// switching nodes off, follows from it.
type exposure struct {
	// steered lists the steered names that point to the nodes, and unchecked those among them that do
	// so without a passing health check. plain lists the unsteered names.
	steered, unchecked, plain []string
	// followers holds the addresses of failed nodes that are still published for names with "alias: in-service".
	followers []follower
	// unfollowed holds the published offers that were withdrawn in a version that a responding secondary lacks.
	unfollowed []cacheexpiry.Offer
	// withOtherMX lists the unsteered MX sets that also have a host elsewhere. They do not count as plain.
	withOtherMX []string
	// expires is when the last answer that no longer goes out expires, or zero if none is known.
	// spareExpires also covers answers that a name server with other probe results could have given.
	expires, spareExpires time.Time
	// lastCached is the offer of this server that expires at spareExpires.
	lastCached cacheexpiry.Offer
	// bySecondary and byMember are set if such a name server still points to the nodes, and elsewhere is a sentence about it.
	bySecondary, byMember bool
	elsewhere             string
	// unsteeredZone is the zone for which a secondary outside the fleet does so, or "".
	unsteeredZone string
	// doubts explains why that is unknown.
	doubts doubts
	// lagging is set if a secondary that still responds may lack the latest changes.
	lagging bool
	// open is set while a secondary may still give an answer that this server has withdrawn, so spareExpires may grow.
	open bool
	// unmonitored lists the name servers that are not monitored.
	unmonitored []string
	zones       map[string]bool // the zones that use the nodes, or did
}

// exposure examines nodes, and all else that belongs to the sites.
func (tr *tracer) exposure(nodes []*node, sites ...*site) exposure {
	e := tr.ownExposure(nodes, sites...)
	names := namesUsing(nodes, sites...)
	for _, p := range tr.Peers.Peers {
		concerned := !p.Silent.IsZero() || p.ListAll > len(p.List) ||
			slices.ContainsFunc(p.List, func(z control.PeerZone) bool { return e.zones[z.Zone] })
		if fault, _ := tr.fleet.judgePeer(&p); fault != noPeerFault && concerned {
			e.doubts.add(secondaryLate, tr.fleet.theSecondary(p.Address)+" "+describePeer(&p, fault)+".")
		}
	}
	if e.doubts.worst().rank != secondaryLate {
		tr.poll.askSecondaries(&e, names, addrsAmong(nodes), hostsAmong(nodes), sites)
	}
	if exposed := where(names, func(n *name) bool { return n.zone == e.unsteeredZone }); len(exposed) > 0 {
		e.elsewhere = sentences(e.elsewhere, adviseOnFollowedTargets(tr.listFollowed(exposed)))
	}
	for zone := range e.zones {
		e.unmonitored = append(e.unmonitored, tr.poll.unmonitored(tr.byName[zone])...)
	}
	slices.Sort(e.unmonitored)
	e.noteUnmonitored()
	if tr.problems.delegatesElsewhere(e.zones) {
		e.doubts.add(serverForeign, "The delegation is wrong, so another name server may still send users there.")
	}
	return e
}

// ownExposure is the part of exposure that follows from this server's record of its answers.
func (tr *tracer) ownExposure(nodes []*node, sites ...*site) (e exposure) {
	addrs := addrsAmong(nodes)
	listed := setOf(gather(nodes, func(n *node) []netip.Addr { return n.listed }))
	hosts := hostsAmong(nodes)
	zones := zonesUsing(nodes, sites)
	e.zones = zones
	leadsThere := func(o cacheexpiry.Key) bool {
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
	return e
}

func addrsAmong(nodes []*node) map[netip.Addr]bool {
	return setOf(gather(nodes, func(n *node) []netip.Addr { return n.addrs }))
}

// zonesUsing returns the zones of namesUsing, without the cost of sorting the names.
func zonesUsing(nodes []*node, sites []*site) map[string]bool {
	zones := map[string]bool{}
	add := func(names []*name) {
		for _, n := range names {
			zones[n.zone] = true
		}
	}
	for _, n := range nodes {
		add(n.names)
	}
	for _, x := range sites {
		add(x.aliases)
	}
	return zones
}

// noteUnmonitored makes the doubts match e.unmonitored.
func (e *exposure) noteUnmonitored() {
	e.doubts = where(e.doubts, func(d doubt) bool { return d.rank != serverUnmonitored })
	if len(e.unmonitored) > 0 {
		e.doubts.add(serverUnmonitored, "The name "+notMonitored(e.unmonitored)+".")
	}
}

func (tr *tracer) readOffers() {
	if tr.offers == nil {
		tr.offers, tr.knownSince = tr.Meter.CacheTracker.Offers()
		tr.lagged = laggedNames(tr.offers, tr.Now)
	}
}

func (e *exposure) byOthers() bool { return e.bySecondary || e.byMember }

func (tr *tracer) addOffer(e *exposure, o *cacheexpiry.Offer) {
	name := short(o.Name)
	switch {
	case !o.Left.IsZero():
		e.spareExpires = due.Later(e.spareExpires, o.Expires)
		e.open = e.open || o.Open
		if compareCached(o, &e.lastCached) > 0 {
			e.lastCached = *o
		}
		if !o.Spare || tr.madeBySecondary(o) {
			// A silent secondary is a doubt. As an expiry, it would be one TTL from now for as long as it is silent.
			e.expires = due.Later(e.expires, cmp.Or(o.ExpiresIfOff, o.Expires))
		}
		if o.Published && o.Late.IsValid() && o.ExpiresIfOff.IsZero() {
			e.unfollowed = append(e.unfollowed, *o)
		}
		if o.Late.IsValid() {
			e.lagging = e.lagging || o.ExpiresIfOff.IsZero()
			e.doubts.add(secondaryLate, tr.fleet.theSecondary(o.Late.String())+" may not have the latest changes.")
		}
	case o.Published:
		tr.addPublished(e, o)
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
func laggedNames(offers []cacheexpiry.Offer, now time.Time) map[string]bool {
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
func (tr *tracer) madeBySecondary(o *cacheexpiry.Offer) bool {
	n := tr.byAddr[o.Addr]
	failedLater := n != nil && n.failure != nil && n.failure.Since.After(o.Left)
	return o.Prolonged() && failedLater && !tr.unusedStandby(n, o)
}

// unusedStandby reports whether a node was a healthy standby when its spare offer was withdrawn, and an earlier step of
// the failover has been up ever since. A secondary then had no reason to send clients to the node.
func (tr *tracer) unusedStandby(n *node, o *cacheexpiry.Offer) bool {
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

// unrecordedUntil returns until when it matters that a drain outlived the record of answers, as after a lost store.
// It returns zero if the record covers the drain.
func (tr *tracer) unrecordedUntil(d *control.Drain) time.Time {
	if tr.knownSince.Sub(d.From) <= time.Second {
		return time.Time{}
	}
	return d.From.Add(24 * time.Hour)
}

// retired reports whether it is known that nothing that a drain covered is back in service, as after a rename. c may be nil.
func (tr *tracer) retired(d *control.Drain, c *coverage) bool {
	if c == nil {
		return tr.WasRetired != nil && tr.WasRetired(d)
	}
	tr.readOffers()
	return !slices.ContainsFunc(tr.offers, func(o cacheexpiry.Offer) bool {
		leadsThere := o.Left.IsZero() && (c.addrs[o.Addr] || c.hosts[o.Host])
		// The drain never applied to other unsteered names, such as the machine's own.
		neverCovered := o.Plain && o.Name != "" && !c.names[short(o.Name)]
		return leadsThere && !neverCovered
	})
}

// plainName names the records of an unsteered offer. Without the type, MX records would suggest that a web site is down.
func plainName(o *cacheexpiry.Offer) string {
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
func (tr *tracer) hasOtherMX(o *cacheexpiry.Offer, gone func(cacheexpiry.Key) bool) bool {
	isCurrentMX := o.Plain && o.Type == wire.TypeMX && o.Left.IsZero()
	if !isCurrentMX {
		return false
	}
	owner, err := zonefile.ParseName(o.Name, nil)
	var name wire.Name
	if err != nil || !name.Set(owner) {
		return false
	}
	z, _ := tr.Snapshot.Zones.Find(&name, false)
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
func (tr *tracer) canReplace(host []byte, o *cacheexpiry.Offer, gone func(cacheexpiry.Key) bool) bool {
	name := wire.NameString(host)
	if gone(cacheexpiry.Key{Host: name}) || tr.byHost[name].outOfService() {
		return false
	}
	addrs, z := tr.Snapshot.Addresses(host)
	if z == nil {
		return true // its zone is served elsewhere
	}
	unusable := func(a netip.Addr) bool {
		return gone(cacheexpiry.Key{Addr: a, Plain: true}) || tr.byAddr[a].outOfService()
	}
	// Many senders have only IPv4, and hardly any only IPv6.
	reachable := func(a netip.Addr) bool { return a.Is4() || o.Addr.Is6() }
	return !slices.ContainsFunc(addrs, unusable) && slices.ContainsFunc(addrs, reachable)
}
