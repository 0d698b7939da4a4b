package overview

import (
	"net/netip"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/operate/cached"
)

// This file covers unsteered MX records. Senders skip a dead host by themselves (RFC 5321 5.1).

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
// gone reports whether an address or a host is on the nodes in question.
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

// outOfService reports whether a node is down or drained. n is nil for a machine that no policy uses.
func (n *node) outOfService() bool { return n != nil && (n.failure != nil || n.drained) }

// otherMXText names the unsteered MX sets that have another host. It returns "" if there are none.
func (e *exposure) otherMXText() string {
	names := where(e.withOtherMX, func(name string) bool { return !slices.Contains(e.plain, name) })
	if len(names) == 0 {
		return ""
	}
	return clause(names, "is", "are") + " not steered, but senders also try the other mail servers."
}
