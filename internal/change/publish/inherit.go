package publish

import (
	"slices"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// A zone is inherited if it came from another primary, and has not been loaded from a file here since.

// Inherited reports whether a zone is served, and no file here has contributed to it.
func (p *Publisher) Inherited(apex []byte) bool {
	if p.o.Store == nil || p.Serving(apex) == nil {
		return false
	}
	p.behind.wait(apex)
	return p.last(apex).source.File == 0
}

// Matches reports whether file is the one that the primary loaded for z, or has the same records as z.
func Matches(z, file *zone.Zone) bool {
	return lineage.Of(z).File == file.Digest() || Difference(z, file).Empty()
}

// Difference returns the changes from z to other, apart from the serial and the generated records.
func Difference(z, other *zone.Zone) *zone.Changeset {
	c := dnssec.Diff(z, other)
	c = &zone.Changeset{Del: Authored(z, c.Del), Add: Authored(other, c.Add)}
	if a, b := z.SOA(), other.SOA(); a.TTL != b.TTL || !slices.Equal(a.WithSerial(0).Data, b.WithSerial(0).Data) {
		c.Del, c.Add = append(c.Del, a), append(c.Add, b)
	}
	return c
}

// loadedBefore reports whether d's file is the one that the former primary loaded last.
func (d *draft) loadedBefore() bool {
	return d.kept.source.File == 0 && !d.Reapply && lineage.Of(d.cur).File == d.Zone.Digest()
}

// takesOver reports whether d's file is the first here for a zone of fleet.servers, where a file that differs is held
// until it is accepted. Any other zone without a file, such as a restored one, must keep the deletions by its updates.
func (d *draft) takesOver() bool { return d.kept.source.File == 0 && lineage.Of(d.cur).Term != 0 }

// EnsureSeed gives an inherited zone that takes updates a merge baseline, if no file has ever matched here.
func (p *Publisher) EnsureSeed(apex []byte) error {
	if !p.o.Rules.ZoneSettings(apex).Updates || !p.Inherited(apex) || p.last(apex).seeded {
		return nil
	}
	return p.StoreSeed(bareSeed(p.Serving(apex)))
}

// bareSeed returns a baseline with only the apex's SOA and NS records, so that the first merge removes no other record.
func bareSeed(z *zone.Zone) *zone.Zone {
	b := zone.NewBuilder()
	b.Add(new(z.SOA().WithSerial(0)))
	set, _ := z.ApexNode().Set(wire.TypeNS)
	for data := range wire.Records(set.Records) {
		b.Add(&wire.RR{Owner: z.Apex(), Type: wire.TypeNS, TTL: set.TTL, Data: data})
	}
	seed, _ := b.Finish() // the records come from a valid zone
	return seed
}

// MergeOnlyAdds reports whether a zone's baseline is the one from bareSeed, or will be.
func (p *Publisher) MergeOnlyAdds(apex []byte) bool {
	info, err := p.o.Store.Zone(apex)
	return err == nil && (info.Seed == nil || info.Seed.Serial == 0)
}

// SplitByMerge divides the records of z that a file lacks into those that merging the file removes, and those that it keeps.
func (p *Publisher) SplitByMerge(z *zone.Zone, list []wire.RR) (removed, kept []wire.RR) {
	seed, _, err := p.o.Store.ContentZone(z.Apex(), zonestore.Seed)
	for _, rr := range list {
		inSeed := rr.Type == wire.TypeNS && wire.EqualFold(rr.Owner, z.Apex()) // as in bareSeed
		if err == nil {
			_, inSeed = find(seed, &rr)
		}
		if inSeed || rr.Type == wire.TypeSOA {
			removed = append(removed, rr)
		} else {
			kept = append(kept, rr)
		}
	}
	return removed, kept
}

// KeptByMerge returns the records of z that merging file keeps, although the file lacks them under any TTL.
// Those at the file's own names come first, because an edit probably meant to replace them.
func (p *Publisher) KeptByMerge(z, file *zone.Zone) []wire.RR {
	_, kept := p.SplitByMerge(z, Difference(z, file).Del)
	var edited, others []wire.RR
	for _, rr := range kept {
		if _, hasName := file.Find(rr.Owner); !hasName {
			others = append(others, rr)
		} else if _, hasRecord := find(file, &rr); !hasRecord {
			edited = append(edited, rr)
		}
	}
	return append(edited, others...)
}
