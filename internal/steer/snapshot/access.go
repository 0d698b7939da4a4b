package snapshot

import (
	"net/netip"
	"slices"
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
	// Withheld is true if the list keeps the zone from the peers of a wider private entry.
	Withheld bool
	// Shared is true if the zone goes to peers that may not query it, and is withheld from none. HandedOn is true if its list is
	// also that of a wider entry. A version carries Withheld and HandedOn with its list.
	Shared, HandedOn bool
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

// Covers reports whether a zone with a reaches everyone that one with b does, so that b's zone may repeat its data.
func (a *Access) Covers(b *Access) bool {
	return a.admitsAll(b) && !(a.IsWithheld() && b != nil && b.Shared)
}

// admitsAll reports whether a admits every address that b does.
func (a *Access) admitsAll(b *Access) bool {
	if a.IsPublic() || a.Equal(b) {
		return true
	}
	return b != nil && b.Private && !slices.ContainsFunc(b.Networks, func(n netip.Prefix) bool {
		return !slices.ContainsFunc(a.Networks, func(o netip.Prefix) bool { return o.Bits() <= n.Bits() && o.Contains(n.Addr()) })
	})
}

// Equal reports whether a and b are the same restriction.
func (a *Access) Equal(b *Access) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Private == b.Private && a.Catalog == b.Catalog && a.Disputed == b.Disputed &&
		a.Withheld == b.Withheld && a.Shared == b.Shared && a.HandedOn == b.HandedOn && slices.Equal(a.Networks, b.Networks)
}

// Within returns an Access for the addresses that both a and limit admit. That is a itself if limit covers it.
func (a *Access) Within(limit *Access) *Access {
	if limit.Covers(a) {
		return a
	}
	both := &Access{Private: true, Catalog: a != nil && a.Catalog}
	both.Withheld = a.IsWithheld() || limit.Withheld
	switch {
	case both.Withheld:
	case a.IsOpen(): // an opening that is held
		both.Shared, both.HandedOn = limit.Shared, limit.HandedOn
	default:
		both.Shared, both.HandedOn = a.Shared, a.HandedOn
	}
	if a.admitsAll(limit) {
		both.Networks = limit.Networks
		return both
	}
	for _, own := range a.Networks {
		for _, other := range limit.Networks {
			switch {
			case !own.Overlaps(other):
			case other.Bits() > own.Bits():
				both.Networks = append(both.Networks, other)
			default:
				both.Networks = append(both.Networks, own)
			}
		}
	}
	return both
}

// IsWithheld returns Withheld. a may be nil.
func (a *Access) IsWithheld() bool { return a != nil && a.Withheld }

// IsHandedOn returns HandedOn. a may be nil.
func (a *Access) IsHandedOn() bool { return a != nil && a.HandedOn }

// Withdraws reports whether next takes a zone from the peers that a has handed it on to.
func (a *Access) Withdraws(next *Access) bool { return a.IsHandedOn() && next.IsWithheld() }

// LosesCover reports whether next sends a zone to the peers that a has kept it from, because the zone's entry is gone.
func (a *Access) LosesCover(next *Access) bool {
	return a.IsWithheld() && next.IsHandedOn()
}

// MarkDisputed returns a, as Disputed if configured and sent are two different lists.
func (a *Access) MarkDisputed(configured, sent *Access) *Access {
	if configured.IsPublic() || sent.IsPublic() || (configured.Covers(sent) && sent.Covers(configured)) {
		return a
	}
	return &Access{Private: true, Networks: a.Networks, Disputed: true, Withheld: sent.Withheld}
}

// IsPublished reports whether strangers or a wider entry's peers get a zone.
func (a *Access) IsPublished() bool { return a.IsOpen() || a.HandedOn }

// IsOpen reports whether a admits everyone, or at least a whole address family.
func (a *Access) IsOpen() bool {
	return a.IsPublic() || slices.ContainsFunc(a.Networks, func(n netip.Prefix) bool { return n.Bits() == 0 })
}

// ShutsOut reports whether a turns away the public that was admitted, or all of the networks.
func (a *Access) ShutsOut(was *Access) bool {
	if a.admitsAll(was) || a.IsOpen() {
		return false
	}
	return was.IsOpen() || !slices.ContainsFunc(a.Networks, func(n netip.Prefix) bool { return slices.ContainsFunc(was.Networks, n.Overlaps) })
}
