package publish

import (
	"encoding/binary"
	"slices"
	"strconv"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// baseline is the part of a zone file that a dynamic zone has merged. The next file's differences from it are
// edits, and the zone's differences from it are updates. The store calls it the seed.
type baseline struct {
	*zone.Zone
	// rewound is the hash of a file whose edits were rolled back here, or 0. It is not merged until it changes.
	rewound     uint64
	guessed     bool // no file was at hand
	transferred bool // it comes from another member, and says nothing of this checkout
}

// newBaseline returns a baseline with the records of file, except those that aliases and signing add.
func newBaseline(file *zone.Zone) (*baseline, error) {
	file, err := alias.Bare(file)
	if err == nil && dnssec.Managed(file) {
		file, err = file.Apply(dnssec.Unsign(file))
	}
	return &baseline{Zone: file}, err
}

// needsBaseline reports whether a version differs from its file, or may come to on another member.
func (d *draft) needsBaseline() bool { return d.source.Modified || (d.rules.Member && d.rules.Updates) }

// storedBaseline describes a stored baseline. Formats before 1.7 have no digest.
type storedBaseline struct {
	stored, guessed, transferred bool
	rewound                      uint64
	digest                       zone.Digest
}

const noteGuessed = "guessed"

// baselineOf decodes what keepBaseline has stored.
func baselineOf(c *zonestore.Content) (b storedBaseline) {
	if c == nil {
		return b
	}
	digest, _ := strconv.ParseUint(c.By, 16, 64)
	return storedBaseline{
		stored: true, guessed: c.Note == noteGuessed, transferred: c.Origin == zonestore.FromTransfer,
		rewound: binary.BigEndian.Uint64(c.Source[:]), digest: zone.Digest(digest),
	}
}

// keepBaseline stores b, unless it is nil or stored already.
func (st *Storage) keepBaseline(b *baseline) error {
	if b == nil {
		return nil
	}
	want := storedBaseline{stored: true, guessed: b.guessed, transferred: b.transferred, rewound: b.rewound, digest: b.Digest()}
	if st.last(b.Domain()).baseline == want {
		return nil
	}
	var h zonestore.Hash
	binary.BigEndian.PutUint64(h[:], b.rewound)
	v := zonestore.Version{Serial: b.Serial(), Origin: zonestore.FromFile, By: b.Digest().String()}
	if b.guessed {
		v.Note = noteGuessed
	}
	if b.transferred {
		v.Origin = zonestore.FromTransfer
	}
	defer st.baselineChanged(b.Domain())
	return st.o.Store.PutContent(b.Domain(), zonestore.Seed, v, h, zonestore.RecordsOf(b.Zone))
}

// StoreBaseline makes file the baseline of a dynamic zone, so that only its later edits are applied.
func (st *Storage) StoreBaseline(file *zone.Zone) error {
	b, err := newBaseline(file)
	if err != nil {
		return err
	}
	return st.keepBaseline(b)
}

// ownsBaseline reports whether the stored baseline is right because this server made it. Otherwise it must have the
// digest in the stamp.
func (k storedZone) ownsBaseline(s lineage.Stamp) bool {
	if !k.baseline.stored || k.baseline.guessed {
		return false
	}
	if s.Term == 0 {
		return true // outside fleet.servers, there is no stamp to compare with
	}
	return !k.source.Inherited() && !s.Rewound
}

// hasBaseline reports whether the stored baseline is the one for a version with the stamp s.
func (k storedZone) hasBaseline(s lineage.Stamp) bool {
	return k.ownsBaseline(s) || (k.baseline.stored && k.baseline.digest == s.Baseline())
}

// beginUpdates gives a baseline to the first update of a zone that came from a primary without one.
func (d *draft) beginUpdates() (err error) {
	stamp := lineage.Of(d.cur)
	if stamp.Content != lineage.FilesOnly || d.kept.hasBaseline(stamp) {
		return nil
	}
	if d.baseline, err = newBaseline(d.cur); err == nil && stamp.Rewound {
		d.baseline.rewound = d.kept.source.FileHash
	}
	return err
}

// fileIsBaseline reports whether the stored baseline has the records of the draft's file, so that there is nothing to merge.
func (d *draft) fileIsBaseline() bool {
	sameText := d.kept.source.FileHash == d.file.FileHash // the digest ignores the case of names
	return sameText && d.kept.hasBaseline(lineage.Of(d.cur)) && d.kept.baseline.digest == d.file.Zone.Digest()
}

// baselineFor returns the records from which file is merged into cur.
func (st *Storage) baselineFor(cur, file *zone.Zone) (before *zone.Zone, guessed bool, err error) {
	k, stamp := st.last(cur.Domain()), lineage.Of(cur)
	if k.baseline.stored {
		before, err = st.readBaseline(file, k.baseline)
		if err != nil || k.ownsBaseline(stamp) || before.Digest() == stamp.Baseline() {
			return before, false, err
		}
	}
	if stamp.File == file.Digest() && !stamp.Rewound {
		return file, false, nil
	}
	if stamp.Content == lineage.FilesOnly {
		b, err := newBaseline(cur)
		return b.Zone, false, err
	}
	return guessBaseline(cur, before, file), true, nil
}

// guessBaseline returns the records of z that one of the files has, with the apex's SOA and NS records. A merge
// then keeps all others, which may come from updates. A file may be nil.
func guessBaseline(z *zone.Zone, files ...*zone.Zone) *zone.Zone {
	b := zone.NewBuilder()
	_ = zonestore.RecordsOf(z)(func(rr *wire.RR) error {
		inFile := slices.ContainsFunc(files, func(file *zone.Zone) bool { return file != nil && has(file, rr) })
		apexRecord := len(rr.Owner) == len(z.Apex()) && (rr.Type == wire.TypeSOA || rr.Type == wire.TypeNS)
		if inFile || apexRecord {
			b.Add(rr)
		}
		return nil
	})
	guess, _ := b.Finish() // the records come from a valid zone
	return guess
}

// rewind returns the baseline without the file edits that a rollback undoes, or nil if there are none. Otherwise
// the restored records would look like dynamic updates, and no later edit could replace them.
func (st *Storage) rewind(d *draft, undo *zone.Changeset) (*baseline, error) {
	if st.o.Store == nil {
		return nil, nil
	}
	c := &zone.Changeset{Del: Authored(d.cur, undo.Del), Add: Authored(d.zone, undo.Add)}
	origins, err := st.origins(d.apex, slices.Concat(c.Del, c.Add))
	if err != nil {
		return nil, err
	}
	// Only the records that a file changed last belong to the baseline.
	dynamic := func(rr wire.RR) bool { return origins[zone.RecordKey(&rr)].changed != zonestore.FromFile }
	c.Del = slices.DeleteFunc(c.Del, dynamic)
	c.Add = slices.DeleteFunc(c.Add, dynamic)
	if !SameSOA(d.cur, d.zone) {
		c.Add = append(c.Add, d.zone.SOA()) // Authored has left it out, and remaining deletes the old one
	}
	if c.Empty() {
		return nil, nil
	}
	b, err := st.baselineBeforeRollback(d)
	if b == nil || err != nil {
		return nil, err
	}
	if b.Zone, err = b.Apply(remaining(b.Zone, c)); err != nil {
		return nil, err
	}
	b.rewound = d.source.FileHash
	return b, nil
}

// baselineBeforeRollback returns the baseline of d.cur, or nil if that is unknown.
func (st *Storage) baselineBeforeRollback(d *draft) (*baseline, error) {
	stamp := lineage.Of(d.cur)
	filesOnly := stamp.Content == lineage.FilesOnly
	switch {
	// A version without updates is its own baseline, which is better than a stored one that belongs to another version.
	case d.kept.baseline.stored && (!filesOnly || d.kept.hasBaseline(stamp)):
		z, _, err := st.o.Store.ContentZone(d.apex, zonestore.Seed)
		return &baseline{Zone: z}, err
	case d.kept.source.Modified && stamp.Term != 0 && !filesOnly:
		return nil, nil // d.cur may have updates, so it cannot stand for the file
	}
	return newBaseline(d.cur)
}

// Rewound reports whether a zone's file still contains edits that were rolled back, here or on a former primary.
func (st *Storage) Rewound(apex wire.Domain) bool {
	return lineage.Of(serving(st.conditions, apex)).Rewound || st.last(apex).baseline.rewound != 0
}
