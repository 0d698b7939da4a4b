package publish

import (
	"cmp"

	"geodns/internal/dns/lineage"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// Branch summarises the versions of a zone after a serial. Generated records do not count.
type Branch struct {
	// Edited is true if a file changed records, and Updated if anything else may have.
	Edited, Updated bool
	// FileBefore is the digest of the file that the first edit replaced, or 0.
	FileBefore zone.Digest
}

// Since reads the journal from a serial up to z, which may be nil. A gap counts as an update.
func (p *Publisher) Since(z *zone.Zone, serial uint32) (b Branch) {
	if p.o.Store == nil || z == nil {
		return Branch{Updated: true}
	}
	p.behind.wait(z.Apex())
	reached := serial == z.Serial()
	err := p.o.Store.Journal(z.Apex(), serial, func(c *zonestore.Change) error {
		switch authored := len(Authored(z, c.Del))+len(Authored(z, c.Add)) > 0; c.Origin {
		case zonestore.FromFile:
			b.Edited, b.FileBefore = b.Edited || authored, cmp.Or(b.FileBefore, lineage.Among(c.Del).File)
		default:
			b.Updated = b.Updated || authored
		}
		reached = reached || c.Serial == z.Serial()
		return nil
	})
	b.Updated = b.Updated || err != nil || !reached
	return b
}

