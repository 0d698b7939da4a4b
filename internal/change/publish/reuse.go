package publish

import (
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

// A zone's updates normally return with its file. But whoever gives the name of a removed private zone to a public file
// has never seen those updates, because no commit has them.

// returnsPublic reports whether a draft's file gives a removed private zone to everyone. d.cur is the removed version.
func (p *Publisher) returnsPublic(d *draft) bool {
	isRemoved := d.file.WasMissing || (d.kept.removed && p.Serving(d.apex) == nil)
	return isRemoved && p.QueryACLs.Discloses(d.cur, d.rules.Access.Within(d.file.Awaited))
}

// Discloses reports whether a list publishes a zone whose newest version, which may be nil, was private.
func (au *QueryACLs) Discloses(z *zone.Zone, next *snapshot.Access) bool {
	return au.wasPrivate(z) && (next.IsPublic() || au.of(z).list.Opens(next))
}

// wasPrivate reports whether the newest version of a zone, which may be nil, was last served as private.
func (au *QueryACLs) wasPrivate(z *zone.Zone) bool {
	return z != nil && (au.Memory(z.Domain()).Closed || !au.of(z).list.IsPublic())
}

// MustStayRemoved reports whether the stored version of a zone must not stand in for a refused file. A removed
// private zone would then count as served, and a public file would be merged into it.
func (p *Publisher) MustStayRemoved(apex wire.Domain) bool {
	if !p.Storage.last(apex).removed {
		return false
	}
	return p.QueryACLs.wasPrivate(p.Storage.loadNewest(apex))
}

// Opening says what becomes of the dynamic updates when a file makes a private zone public.
type Opening struct {
	// Published counts the records that become public, although the file lacks them.
	Published int
	// Abandoned is the version of a removed zone whose updates do not return, or nil. The caller must save it.
	Abandoned *zone.Zone
}

// findOpening returns nil unless a draft makes a private zone public.
func (p *Publisher) findOpening(d *draft) *Opening {
	switch {
	case d.err != nil:
		return nil
	case d.startsAfresh && p.Storage.HasLastingUpdates(d.cur):
		return &Opening{Abandoned: d.cur}
	case !p.QueryACLs.Discloses(d.cur, d.queryACL.list):
		return nil
	case !d.source.Modified:
		return &Opening{}
	}
	return &Opening{Published: len(Removed(d.zone, d.file.Zone))}
}
