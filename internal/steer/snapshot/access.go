package snapshot

import (
	"net/netip"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/base/netlist"
)

// Access restricts who gets answers from a zone. A nil Access restricts nothing.
type Access struct {
	// Private is true if the zone exists only for the source addresses in Networks.
	Private  bool
	Networks []netip.Prefix
	// Catalog is true if the zone lists other zones, some of which may be private.
	Catalog bool
	// Disputed is true if a member's configuration and the primary have different lists for the zone.
	// It is also true while the primary holds what LosesCover reports.
	Disputed bool

	// The next three say which peers of a wider private entry get the zone, as on a hidden primary. A version carries them.

	// HandedOn is true if the zone inherits those peers.
	HandedOn bool
	// Withheld is true if the zone's own entry keeps the zone from some of them.
	Withheld bool
	// Repeated names those that the zone's own entry lists again, sorted.
	Repeated []string

	// Only the configuration knows the next two, so that a new secondary costs no zone a serial.

	// Peers names the peers that the zone is handed on to, or withheld from.
	Peers []string
	// Shared is true if any entry sends the zone to peers that may not query it, and it is withheld from none.
	Shared bool
}

// Admits reports whether queries from an address are answered.
func (a *Access) Admits(from netip.Addr) bool {
	if a == nil || !a.Private {
		return true
	}
	for _, n := range a.Networks {
		if n.Contains(from.Unmap()) {
			return true
		}
	}
	return false
}

// IsPublic reports whether a admits everyone.
func (a *Access) IsPublic() bool { return a == nil || !a.Private }

// IsOpen reports whether a admits everyone, or at least a whole address family.
func (a *Access) IsOpen() bool { return a.IsPublic() || netlist.HasWholeFamily(a.Networks) }

// IsPublished reports whether strangers get a zone, or all peers of a wider entry.
func (a *Access) IsPublished() bool { return a.IsOpen() || a.HandedOn }

// IsWithheld returns Withheld. a may be nil.
func (a *Access) IsWithheld() bool { return a != nil && a.Withheld }

// IsHandedOn returns HandedOn. a may be nil.
func (a *Access) IsHandedOn() bool { return a != nil && a.HandedOn }

// ReachesWiderPeers reports whether a private zone goes to any peer of a wider entry.
func (a *Access) ReachesWiderPeers() bool { return a != nil && (a.HandedOn || len(a.Repeated) > 0) }

// Repeats reports whether a peer is in Repeated. a may be nil.
func (a *Access) Repeats(peer string) bool { return a != nil && slices.Contains(a.Repeated, peer) }

// mayWithhold reports whether a zone is not known to go to a peer of a wider entry.
func (a *Access) mayWithhold(peer string) bool { return a.IsWithheld() && !a.Repeats(peer) }

// Covers reports whether a zone with a reaches everyone that one with b does, so that b's zone may repeat its data.
func (a *Access) Covers(b *Access) bool { return a.admitsAll(b) && a.reachesPeersOf(b) }

func (a *Access) reachesPeersOf(b *Access) bool {
	switch {
	case !a.IsWithheld(), b == nil:
		return true
	case len(b.Repeated) > 0:
		return !slices.ContainsFunc(b.Repeated, a.mayWithhold)
	}
	return !b.HandedOn && !b.Shared
}

// admitsAll reports whether a admits every address that b does.
func (a *Access) admitsAll(b *Access) bool {
	if a.IsPublic() || b.IsPublic() {
		return a.IsPublic()
	}
	return slices.Equal(a.Networks, b.Networks) || netlist.Includes(a.Networks, b.Networks...) // the first is faster
}

// AdmitsSame reports whether a and b answer the same clients, so that they can differ only in their peers.
func (a *Access) AdmitsSame(b *Access) bool { return a.admitsAll(b) && b.admitsAll(a) }

// Equal reports whether a and b are the same restriction.
func (a *Access) Equal(b *Access) bool {
	if a == nil || b == nil {
		return a == b
	}
	sameClients := a.Private == b.Private && slices.Equal(a.Networks, b.Networks)
	sameInheritance := a.HandedOn == b.HandedOn && a.Withheld == b.Withheld
	samePeers := a.Shared == b.Shared && slices.Equal(a.Repeated, b.Repeated)
	sameMarks := a.Catalog == b.Catalog && a.Disputed == b.Disputed
	return sameClients && sameInheritance && samePeers && sameMarks
}

// Within returns an Access for the addresses and peers that both a and limit admit. That is a itself if limit covers it.
func (a *Access) Within(limit *Access) *Access {
	if limit.Covers(a) {
		return a
	}
	both := &Access{Private: true, Networks: limit.Networks, Catalog: a != nil && a.Catalog}
	if !a.IsPublic() {
		both.Networks = netlist.Intersect(a.Networks, limit.Networks)
	}
	lead, other := a, limit // lead decides about the peers
	if limit.Withheld || (a.IsOpen() && !a.IsWithheld()) {
		lead, other = limit, a
	}
	both.HandedOn, both.Withheld = lead.HandedOn, lead.Withheld
	both.Peers, both.Shared = lead.Peers, lead.Shared
	both.Repeated = lists.Filter(lead.Repeated, func(peer string) bool { return !other.mayWithhold(peer) })
	if a.IsWithheld() && limit.Withheld {
		both.Peers = slices.Concat(a.Peers, limit.Peers)
	}
	return both
}

// MarkDisputed returns a, as Disputed if configured and sent are two different lists.
func (a *Access) MarkDisputed(configured, sent *Access) *Access {
	if configured.IsPublic() || sent.IsPublic() || (configured.Covers(sent) && sent.Covers(configured)) {
		return a
	}
	return &Access{Private: true, Networks: a.Networks, Disputed: true, Withheld: sent.Withheld, Repeated: sent.Repeated}
}

// Opens reports whether next gives a private zone to strangers, or to the peers that a has kept it from.
func (a *Access) Opens(next *Access) bool {
	return (next.IsOpen() && !a.IsOpen()) || a.LosesCover(next)
}

// LosesCover reports whether next sends a zone to the peers that a has kept it from, because the zone's entry is gone.
func (a *Access) LosesCover(next *Access) bool {
	return a.IsWithheld() && next.IsHandedOn() && !a.IsOpen()
}

// Closes reports whether next takes a zone from strangers, or from a peer of a wider entry.
func (a *Access) Closes(next *Access) bool {
	return !next.IsOpen() && (a.IsOpen() || a.Withdraws(next))
}

// Withdraws reports whether next takes a zone from a peer that a wider entry still lists.
func (a *Access) Withdraws(next *Access) bool {
	return next.IsWithheld() && (a.IsHandedOn() || slices.ContainsFunc(next.Peers, a.Repeats))
}

// ListWithdrawn names the peers that Withdraws reports.
func (a *Access) ListWithdrawn(next *Access) []string {
	if !a.Withdraws(next) {
		return nil
	}
	return lists.Filter(next.Peers, func(peer string) bool { return a.HandedOn || a.Repeats(peer) })
}

// ListGained names the peers of a wider entry that next sends a zone to, and a does not.
func (a *Access) ListGained(next *Access) []string {
	if next.IsHandedOn() {
		return lists.Filter(next.Peers, a.mayWithhold)
	}
	if next.ReachesWiderPeers() {
		return lists.Filter(next.Repeated, a.mayWithhold)
	}
	return nil
}

// ShutsOut reports whether a turns away the public that was admitted, or all of the networks.
func (a *Access) ShutsOut(was *Access) bool {
	if a.admitsAll(was) || a.IsOpen() {
		return false
	}
	return was.IsOpen() || !slices.ContainsFunc(a.Networks, func(n netip.Prefix) bool { return slices.ContainsFunc(was.Networks, n.Overlaps) })
}
