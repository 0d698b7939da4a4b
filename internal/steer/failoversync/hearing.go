package failoversync

// Hearing says how much of the fleet a server hears. The zero value is for a server without fleet.servers.
type Hearing struct {
	// Sites counts the sites in fleet.servers. Heard counts those that this server hears, including its own.
	Heard, Sites int
	// MissesPrimary is true unless this server and the primary hear each other. The primary may then hear
	// too few sites, although it still answers queries.
	MissesPrimary bool
	// OutsidePrimary is true for a zone that no member makes. Its primary may not adopt a member's decision.
	OutsidePrimary bool
}

// IsMinority reports whether the server hears fewer than half of the sites, so that it may be the one that is cut off.
func (h Hearing) IsMinority() bool { return 2*h.Heard < h.Sites }

// isMajority reports whether the server hears more than half of several sites.
func (h Hearing) isMajority() bool { return h.Sites > 1 && 2*h.Heard > h.Sites }

// FollowsPrimary reports whether a secondary can leave all decisions to its primary.
func (h Hearing) FollowsPrimary(l Link) bool { return l == Connected && !h.MissesPrimary }

// ReplacesPrimary reports whether a secondary decides in place of its primary, because it hears most sites.
func (h Hearing) ReplacesPrimary(l Link) bool {
	lacksPrimary := l == Lost || (l == Connected && h.MissesPrimary)
	return lacksPrimary && h.isMajority() && !h.OutsidePrimary
}
