package publish

import (
	"maps"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// Drifts caches the Drift of each zone. It reads a baseline once, and then only the names that change, so neither an idle
// zone nor a large one costs much.
type Drifts struct {
	st *Storage

	outdated sync.Map // the apexes of the zones whose version or baseline has changed since All looked at them

	mu      sync.Mutex
	tracked map[string]*trackedZone // by apex
	found   map[string]Drift        // by apex; none is empty
}

// trackedZone follows one baseline through the versions of its zone.
type trackedZone struct {
	baseline storedBaseline
	// records has the sorted hashes of the baseline's records, which take far less memory than the baseline.
	records []uint64
	noted   []wire.RR // see notedStandIns
	// gone has the baseline's records that last lacks.
	last *zone.Zone
	gone []wire.RR
}

func newDrifts(st *Storage) *Drifts {
	return &Drifts{st: st, tracked: map[string]*trackedZone{}, found: map[string]Drift{}}
}

func (ds *Drifts) outdate(apex []byte) { ds.outdated.Store(string(apex), true) }

// All returns the drifts that are not empty, by apex. The caller must not modify them.
func (ds *Drifts) All() map[string]Drift {
	for key := range ds.outdated.Range {
		ds.review([]byte(key.(string)))
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	return maps.Clone(ds.found)
}

func (ds *Drifts) review(apex []byte) {
	mayDrift := func(z *zone.Zone) bool {
		rules := ds.st.o.Rules.ZoneSettings(apex)
		return z != nil && (rules.Updates || (rules.Copy && lineage.Of(z).Content == lineage.Updated))
	}
	if mayDrift(serving(ds.st.conditions, apex)) {
		ds.st.behind.wait(apex) // a file's baseline is stored after its version is served
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.outdated.Delete(string(apex)) // under the lock, so that another caller of All waits for the result
	delete(ds.found, string(apex))
	z := serving(ds.st.conditions, apex)
	if !mayDrift(z) {
		delete(ds.tracked, string(apex))
		return
	}
	if t := ds.track(z); t != nil {
		if d := (comparison{z, t.inFile}).drift(t.gone, t.noted); !d.Empty() {
			ds.found[string(apex)] = d
		}
	}
}

// track brings a zone's entry up to the version z. It returns nil if z has no updates, or no baseline. The caller holds ds.mu.
func (ds *Drifts) track(z *zone.Zone) *trackedZone {
	apex := string(z.Apex())
	t := ds.tracked[apex]
	delete(ds.tracked, apex)
	if ds.st.o.Store == nil {
		return nil
	}
	kept := ds.st.last(z.Apex())
	if kept.lacksUpdates(z) || !kept.hasBaseline(lineage.Of(z)) {
		return nil
	}
	if t == nil || t.baseline != kept.baseline {
		file, err := ds.st.loadBaseline(z)
		if err != nil {
			return nil // the store logs damage
		}
		t = &trackedZone{baseline: kept.baseline, records: hashesOf(file), noted: notedStandIns(file), last: file}
	}
	t.advance(z)
	ds.tracked[apex] = t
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

// refusal returns an error if an update deletes or replaces a record of the file, and the zone does not allow that.
func (ds *Drifts) refusal(d *draft, updates []Version) *RiskError {
	if !d.rules.RefuseDrift {
		return nil
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	inFile := func(rr *wire.RR) bool { return d.kept.lacksUpdates(d.cur) && has(d.cur, rr) }
	if t := ds.track(d.cur); t != nil {
		inFile = t.inFile
	}
	for _, v := range updates {
		for _, rr := range Authored(d.cur, v.Changes.Del) {
			if inFile(&rr) && !has(v.Zone, &rr) {
				return &RiskError{
					Harm:    "deletes a record of the zone file: " + wire.NameString(rr.Owner) + " " + wire.TypeString(rr.Type),
					Summary: "deletes a record of the zone file",
					Remedy:  `stop or correct the program that sent it; if it is intended, change the file instead, or set "drift: warn" for the zone`,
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
	switch kept := st.last(z.Apex()); {
	case kept.lacksUpdates(z):
		return z, nil
	case !kept.hasBaseline(lineage.Of(z)):
		return nil, ErrNoBaseline
	}
	file, _, err := st.o.Store.ContentZone(z.Apex(), zonestore.Seed)
	return file, err
}
