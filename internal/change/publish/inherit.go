package publish

import (
	"cmp"
	"slices"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// A zone is inherited if it came from another primary, and has not been loaded from a file here since. Its stamp
// names its baseline, which members fetch from each other.

// Inherited reports whether a zone is served, and no file here has contributed to it.
func (st *Storage) Inherited(apex wire.Domain) bool {
	if serving(st.conditions, apex) == nil {
		return false
	}
	st.behind.wait(apex)
	return st.last(apex).source.Inherited()
}

// Matches reports whether file is the one that the primary loaded for z, or has the same records as z. After a rollback,
// the file from before has them too. Loading that would make the next primary forget which file was rolled back.
func Matches(z, file *zone.Zone) bool {
	stamp := lineage.Of(z)
	return stamp.File == file.Digest() || (!stamp.Rewound && Difference(z, file).Empty())
}

// Difference returns the changes from z to other, apart from the serial and the generated records.
func Difference(z, other *zone.Zone) *zone.Changeset {
	c := dnssec.Diff(z, other)
	c = &zone.Changeset{Del: Authored(z, c.Del), Add: Authored(other, c.Add)}
	if !SameSOA(z, other) {
		c.Del, c.Add = append(c.Del, z.SOA()), append(c.Add, other.SOA())
	}
	return c
}

// SameSOA compares two versions' SOA records, apart from the serial.
func SameSOA(z, other *zone.Zone) bool {
	a, b := z.SOA(), other.SOA()
	return a.TTL == b.TTL && slices.Equal(a.WithSerial(0).Data, b.WithSerial(0).Data)
}

// LacksBaseline reports whether a version of a dynamic zone needs a baseline from another member.
func (st *Storage) LacksBaseline(z *zone.Zone) bool {
	if z == nil {
		return false
	}
	st.behind.wait(z.Domain())
	k, stamp := st.last(z.Domain()), lineage.Of(z)
	if k.ownsBaseline(stamp) && !st.o.Rules.ZoneSettings(z.Domain()).Copy {
		return false
	}
	return k.baseline.digest == 0 || k.baseline.digest != stamp.Baseline()
}

// MustGuess reports whether merging a file into z could not tell its deletions from dynamic records.
func (st *Storage) MustGuess(z *zone.Zone) bool {
	return lineage.Of(z).Content != lineage.FilesOnly && st.LacksBaseline(z)
}

// Baseline returns a zone's stored baseline if it has the given digest, and otherwise nil.
func (st *Storage) Baseline(apex wire.Domain, digest zone.Digest) *zone.Zone {
	st.locks.lock(apex)() // waits for the version that names it
	if st.behind.wait(apex); st.last(apex).baseline.digest != digest {
		return nil
	}
	z, _, _ := st.o.Store.ContentZone(apex, zonestore.Seed) // the store logs damage
	return z
}

// FileRecords returns the size of the file that a former primary loaded for z.
func (st *Storage) FileRecords(z *zone.Zone) int {
	return CountAuthored(cmp.Or(st.Baseline(z.Domain(), lineage.Of(z).Baseline()), z))
}

// OfferBaseline stores another member's baseline: now if the served version names it, or else together with
// the next version that is installed, if that does.
func (st *Storage) OfferBaseline(records *zone.Zone) error {
	apex, b := records.Domain(), &baseline{Zone: records, transferred: true}
	defer st.locks.lock(apex)()
	if z := serving(st.conditions, apex); lineage.Of(z).Baseline() != b.Digest() {
		st.offers.Store(apex, b)
	} else if st.LacksBaseline(z) {
		defer st.baselineArrived(apex)
		return st.keepBaseline(b)
	}
	return nil
}

// takeOffer returns the baseline that was offered for z, or nil.
func (st *Storage) takeOffer(z *zone.Zone) *baseline {
	if b, ok := st.offers.LoadAndDelete(z.Domain()); ok && b.(*baseline).Digest() == lineage.Of(z).Baseline() {
		return b.(*baseline)
	}
	return nil
}

// OfferFile makes a file of this checkout the baseline of a copy that matches it and lacks one. A 1.0 primary sends none.
func (st *Storage) OfferFile(file *zone.Zone) error {
	defer st.locks.lock(file.Domain())()
	if z := serving(st.conditions, file.Domain()); st.LacksBaseline(z) && !lineage.Of(z).Rewound && Matches(z, file) {
		defer st.baselineArrived(file.Domain())
		return st.StoreBaseline(file)
	}
	return nil
}

// SplitByMerge divides the records of z that a file lacks into those that merging the file removes, and those that it keeps.
func (st *Storage) SplitByMerge(z, file *zone.Zone, list []wire.RR) (removed, kept []wire.RR) {
	before, _, err := st.baselineFor(z, file)
	for _, rr := range list {
		if rr.Type == wire.TypeSOA || (err == nil && has(before, &rr)) {
			removed = append(removed, rr)
		} else {
			kept = append(kept, rr)
		}
	}
	return removed, kept
}
