package publish

import (
	"maps"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/zonestore"
)

// Drifts caches the Drift of each zone. It reads a baseline once, and then only the names that change, so neither an idle
// zone nor a large one costs much.
type Drifts struct {
	st *Storage

	outdated sync.Map // the apexes of the zones whose version or baseline has changed since All looked at them
	trackers sync.Map // the *tracker of each zone that takes updates, by apex

	// reviewing is held during All. Updates never wait for it, only for the tracker of their own zone.
	reviewing sync.Mutex
	found     map[wire.Domain]Drift // by apex; none is empty
}

// tracker guards the trackedZone of one apex.
type tracker struct {
	sync.Mutex
	zone *trackedZone // nil without updates or a baseline
}

// trackedZone follows one baseline through the versions of its zone.
type trackedZone struct {
	baseline storedBaseline
	// records has the sorted hashes of the baseline's records, which take far less memory than the baseline.
	records []uint64
	// gone has the baseline's records that last lacks.
	last *zone.Zone
	gone []wire.RR
}

func newDrifts(st *Storage) *Drifts { return &Drifts{st: st, found: map[wire.Domain]Drift{}} }

func (ds *Drifts) outdate(apex wire.Domain) { ds.outdated.Store(apex, true) }

// All returns the drifts that are not empty, by apex. It spends nothing on the zones that are ignored, and leaves them out.
// The caller must not modify the drifts.
func (ds *Drifts) All(ignored func(apex wire.Domain) bool) map[wire.Domain]Drift {
	ds.reviewing.Lock()
	defer ds.reviewing.Unlock()
	for key := range ds.outdated.Range {
		if apex := key.(wire.Domain); !ignored(apex) {
			ds.outdated.Delete(key)
			ds.review(apex)
		}
	}
	all := maps.Clone(ds.found)
	maps.DeleteFunc(all, func(apex wire.Domain, _ Drift) bool { return ignored(apex) })
	return all
}

func (ds *Drifts) review(apex wire.Domain) {
	delete(ds.found, apex)
	z, rules := serving(ds.st.conditions, apex), ds.st.o.Rules.ZoneSettings(apex)
	ofMembers := rules.Copy && lineage.Of(z).Term != 0
	if z == nil || (!rules.Updates && !ofMembers) {
		ds.trackers.Delete(apex)
		return
	}
	ds.st.behind.wait(apex) // a file's baseline is stored after its version is served
	ds.with(z, func(t *trackedZone) {
		if t == nil {
			return
		}
		if d := (comparison{z, t.inFile}).drift(t.gone); !d.Empty() {
			ds.found[apex] = d
		}
	})
}

// with calls f with the result of track, under the zone's lock.
func (ds *Drifts) with(z *zone.Zone, f func(*trackedZone)) {
	entry, _ := ds.trackers.LoadOrStore(z.Domain(), &tracker{})
	tr := entry.(*tracker)
	tr.Lock()
	defer tr.Unlock()
	tr.zone = ds.track(tr.zone, z)
	f(tr.zone)
}

// track brings t, which may be nil, to the version z. It returns nil if z has no updates, or no baseline.
func (ds *Drifts) track(t *trackedZone, z *zone.Zone) *trackedZone {
	if ds.st.o.Store == nil {
		return nil
	}
	kept := ds.st.last(z.Domain())
	if kept.lacksUpdates(z) || !kept.hasBaseline(lineage.Of(z)) {
		return nil
	}
	if t == nil || t.baseline != kept.baseline {
		file, err := ds.st.loadBaseline(z)
		if err != nil {
			return nil // the store logs damage
		}
		t = &trackedZone{baseline: kept.baseline, records: hashesOf(file), last: file}
	}
	t.advance(z)
	return t
}

func hashOf(rr *wire.RR) uint64 { return xxhash.Sum64String(zone.RecordKey(rr)) }

func hashesOf(z *zone.Zone) []uint64 {
	list := make([]uint64, 0, z.Records())
	_ = zonestore.RecordsOf(z)(func(rr *wire.RR) error {
		list = append(list, hashOf(rr))
		return nil
	})
	slices.Sort(list)
	return list
}

func (t *trackedZone) inFile(rr *wire.RR) bool {
	_, found := slices.BinarySearch(t.records, hashOf(rr))
	return found
}

func (t *trackedZone) advance(z *zone.Zone) {
	t.gone = slices.DeleteFunc(t.gone, func(rr wire.RR) bool { return has(z, &rr) })
	zone.EachChanged(t.last, z, func(rel []byte) {
		owner := slices.Concat(rel, z.Apex())
		node, existed := t.last.Find(owner)
		if !existed {
			return
		}
		for it := node.All(); it.Next(); {
			for _, rr := range it.Set.AppendTo(nil, owner) {
				if t.inFile(&rr) && !has(z, &rr) {
					rr.Data = slices.Clone(rr.Data) // or the record would keep its whole version in memory
					t.gone = append(t.gone, rr)
				}
			}
		}
	})
	t.last = z
}

// refusal returns an error if an update deletes or replaces a record of the file, and neither the zone nor a grant allows that.
func (ds *Drifts) refusal(d *draft, updates []Version, j Judge) (refused *RiskError) {
	switch {
	case !d.rules.RefuseDrift:
	case d.kept.lacksUpdates(d.cur):
		refused = deletion(d, updates, j, func(rr *wire.RR) bool { return has(d.cur, rr) })
	default:
		ds.with(d.cur, func(t *trackedZone) {
			if t != nil {
				refused = deletion(d, updates, j, t.inFile)
			}
		})
	}
	return refused
}

// maxQuoted leaves a refusal small enough to be sent to the other members.
const maxQuoted = 120

// deletion describes the first record of the file that an update deletes, or returns nil.
func deletion(d *draft, updates []Version, j Judge, inFile func(*wire.RR) bool) *RiskError {
	for _, v := range updates {
		for _, rr := range Authored(d.cur, v.Changes.Del) {
			if inFile(&rr) && !has(v.Zone, &rr) && !j.ListsName(d.cur, v.By, &rr) {
				return &RiskError{
					Harm:    "deletes a record of the zone file: " + humanize.Clip(zonefile.Lines([]wire.RR{rr}, 1)[0], maxQuoted, "..."),
					Summary: "deletes a record of the zone file",
					Remedy: `stop or correct the program that sent it; if it is intended, change the file instead, ` +
						`list that exact name in the key's grant, or set "drift: warn" for the zone`,
				}
			}
		}
	}
	return nil
}

// lacksUpdates reports whether z, the newest version, is known to have no changes from updates.
func (k storedZone) lacksUpdates(z *zone.Zone) bool {
	return !k.source.Modified || lineage.Of(z).Content == lineage.FilesOnly
}

// loadBaseline returns the baseline of z, the newest version of a zone.
func (st *Storage) loadBaseline(z *zone.Zone) (*zone.Zone, error) {
	if st.o.Store == nil {
		return z, nil
	}
	switch kept := st.last(z.Domain()); {
	case kept.lacksUpdates(z):
		return z, nil
	case !kept.hasBaseline(lineage.Of(z)):
		return nil, ErrNoBaseline
	}
	file, _, err := st.o.Store.ContentZoneOn(z, z.Domain(), zonestore.Seed)
	return file, err
}
