package publish

import (
	"errors"
	"sync"
	"sync/atomic"

	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/conditions"
	"geodns/internal/zonestore"
)

// Storage owns the stored versions and baselines of all zones, and the writes that are pending or have failed.
type Storage struct {
	conditions *conditions.SnapshotKeeper
	o          *Options
	locks      *locks
	memo       *memo
	// baselineChanged is called after a zone's baseline has been stored.
	baselineChanged func(apex wire.Domain)
	// baselineArrived is also called if the served version came without that baseline.
	baselineArrived func(apex wire.Domain)

	behind       *writeQueue
	compacting   sync.WaitGroup
	compacted    sync.Map // the zones that are being compacted, by apex
	offers       sync.Map // the *baseline for each zone's next version, by apex
	ungranted    sync.Map // the last updatesFound of each zone, by apex
	additions    sync.Map // a func() []wire.RR for AddedByUpdates, by apex
	writeFailure atomic.Pointer[WriteFailure]
}

// storeMode specifies when a version is stored.
type storeMode uint8

const (
	// storeLater stores a version after serving it. Such a version can be rebuilt from the file and
	// active commands, and must reach secondaries even if the disk is full.
	storeLater storeMode = iota
	// storeFirst serves a version only once it is stored, because no other copy exists.
	storeFirst
	// storeBestEffort serves a version even if storing it fails. The primary has a copy, and losing
	// the version on restart is better than letting the zone expire.
	storeBestEffort
	// alreadyStored marks a version loaded from the store.
	alreadyStored
)

// keepFirst stores a version before it is served, if its mode requires that. On error, the version
// must not be served.
func (st *Storage) keepFirst(d *draft) error {
	switch {
	case st.o.Store == nil || d.mode == storeLater || d.mode == alreadyStored:
		return nil
	case d.mode == storeBestEffort:
		_, _ = st.catchUp(d.apex)
		if err := st.keep(d); err != nil {
			st.o.Failed(d.apex, StoreFailed, err)
		}
		return nil
	case d.err != nil:
		return d.err // the previous version could not be stored
	case d.rules.Updates && !d.kept.baseline.stored:
		// The version before the first update stands for the file. One from another member may have updates already.
		mayHaveUpdates := d.kept.source.Modified && lineage.Of(d.cur).Term != 0
		if !mayHaveUpdates {
			if err := st.StoreBaseline(d.cur); err != nil {
				return err
			}
		}
	}
	return st.write(d)
}

// queueWrite queues a served version if its mode is storeLater, and reports whether it was queued.
// The queue calls Options.Served after the write.
func (st *Storage) queueWrite(d *draft) bool {
	if st.o.Store == nil || d.mode != storeLater {
		return false
	}
	st.behind.add(d)
	return true
}

// storedState waits for pending writes and returns a zone's stored state. It retries any failed
// write, and returns an error if the retry fails.
func (st *Storage) storedState(apex wire.Domain) (k storedZone, err error) {
	if st.o.Store == nil {
		return k, nil
	}
	failedWrite, err := st.catchUp(apex)
	k = st.last(apex)
	if err != nil {
		// The unstored version is still the newest.
		k.known, k.whole = true, true
		k.serial = failedWrite.zone.Serial()
		k.source = failedWrite.source
	}
	return k, err
}

// catchUp waits for a zone's pending writes, and retries the one that failed, if any.
func (st *Storage) catchUp(apex wire.Domain) (failedWrite *draft, err error) {
	st.behind.wait(apex)
	if failedWrite = st.behind.failedWrite(apex); failedWrite != nil {
		err = st.keep(failedWrite)
	}
	return failedWrite, err
}

// keep stores a version, along with any data from earlier failed writes. On failure, the version is
// still served and the write is retried later.
func (st *Storage) keep(d *draft) error {
	if failedWrite := st.behind.failedWrite(d.apex); failedWrite != nil && failedWrite != d {
		d = d.after(failedWrite)
	}
	err := st.write(d)
	if err != nil && d.mode == storeLater {
		err = errors.Join(err, st.o.Store.NoteUnstored(d.apex, d.zone.Serial()))
	}
	if err == nil && d.fresh {
		st.noteWrite(d.apex, nil) // a former primary refuses no further change, and stores only copies
	}
	st.behind.recordResult(d, err)
	return err
}

// after returns a copy of d that also includes the data from an earlier failed write.
func (d *draft) after(failedWrite *draft) *draft {
	n := *d
	if failedWrite.fresh {
		n.fresh = true
		n.cur = failedWrite.cur
		if !d.fresh {
			n.version = failedWrite.version
		}
		n.steps = nil // these changes are relative to a version that was never stored
	}
	if d.needsBaseline() && n.baseline == nil {
		n.baseline = failedWrite.baseline
	}
	return &n
}

// write stores a version and its changes, so that the zone survives a broken or deleted file. If
// the version needs a baseline, that is stored too, and otherwise deleted.
func (st *Storage) write(d *draft) (err error) {
	kept := st.last(d.apex)
	if d.fresh {
		if err := st.record(d); err != nil {
			return err
		}
	}
	firstVersion := d.fresh && d.cur == nil && len(d.steps) == 0
	onlySourceChanged := !d.fresh && kept.source != d.source
	hasBaseline := d.baseline != nil || (d.needsBaseline() && kept.baseline.stored) // a new one, or the stored one stays
	switch {
	case firstVersion && d.baseline == nil && !kept.baseline.stored:
		return nil // record has stored it whole
	case hasBaseline:
		err = st.keepBaseline(d.baseline)
		if err == nil && onlySourceChanged {
			err = st.o.Store.SetSource(d.apex, d.version.Serial, d.source.hash())
		}
	case kept.baseline.stored, onlySourceChanged:
		// Begin stores the source, and deletes any baseline, which is no longer needed.
		err = st.o.Store.Begin(d.apex, d.version, d.source.hash())
	}
	// Earlier releases did not store the contents of zones that came from files. The state is read again, because
	// record may just have stored them.
	if err == nil && !kept.whole && !st.last(d.apex).whole {
		err = st.o.Store.Compact(d.apex, zonestore.RecordsOf(d.zone))
	}
	return err
}

// maxDiff is the number of changed records above which a full transfer is stored as a snapshot
// instead of a diff.
const maxDiff = 100_000

// record appends a version's changes to the journal. If they don't follow on from the stored
// version, it stores the whole zone and restarts the history.
func (st *Storage) record(d *draft) error {
	steps, source := d.steps, d.source.hash()
	if len(steps) == 0 && d.cur != nil && wire.NewerSerial(d.zone.Serial(), d.cur.Serial()) {
		if c := zone.Diff(d.cur, d.zone); d.mode == storeLater || len(c.Del)+len(c.Add) <= maxDiff {
			c.SOAFirst()
			steps = []*zonestore.Change{{From: d.cur.Serial(), Version: d.version, Del: c.Del, Add: c.Add}}
		}
	}
	if len(steps) > 0 {
		for _, c := range steps {
			c.Source = source
		}
		err := st.o.Store.Append(d.apex, steps...)
		switch {
		case err == nil:
			st.compact(d.apex)
			return nil
		case !needsNewHistory(err):
			return err // don't discard the history just because the disk is full
		}
	}
	return st.o.Store.PutContent(d.apex, zonestore.Current, d.version, source, zonestore.RecordsOf(d.zone))
}

// needsNewHistory reports whether an error of Append means that the journal cannot be continued.
func needsNewHistory(err error) bool {
	return errors.Is(err, zonestore.ErrNotFound) || errors.Is(err, zonestore.ErrOutOfSequence) ||
		errors.Is(err, zonestore.ErrJournalFull) || errors.Is(err, zonestore.ErrCorrupt)
}

// serialIn returns the serial of the SOA in list, or 0 if there is none.
func serialIn(list []wire.RR) uint32 {
	for i := range list {
		if list[i].Type == wire.TypeSOA {
			serial, _ := wire.SOASerial(list[i].Data)
			return serial
		}
	}
	return 0
}

// compact stores a new snapshot of a zone once many changes have accumulated. Only one compaction
// runs per zone, because each writes the whole zone.
func (st *Storage) compact(apex wire.Domain) {
	if due, err := st.o.Store.NeedsCompaction(apex); err != nil || !due {
		return
	}
	if _, busy := st.compacted.LoadOrStore(apex, true); busy {
		return
	}
	st.compacting.Go(func() {
		defer st.compacted.Delete(apex)
		if z := serving(st.conditions, apex); z != nil {
			if err := st.o.Store.Compact(apex, zonestore.RecordsOf(z)); err != nil {
				st.o.Failed(apex, CompactionFailed, err)
			}
		}
	})
}

// loadNewest returns a zone's newest version from the retry queue or the store, or nil. It is for
// zones that are not currently served.
func (st *Storage) loadNewest(apex wire.Domain) *zone.Zone {
	if st.o.Store == nil {
		return nil
	}
	if failedWrite := st.behind.failedWrite(apex); failedWrite != nil {
		return failedWrite.zone
	}
	z, _ := st.Load(apex)
	return z
}

// storedZone describes a zone's stored state: its newest version, and whether it has a snapshot and a
// merge baseline.
type storedZone struct {
	known, whole bool
	removed      bool // the zone was taken out of service
	transferred  bool // its newest version came from another server
	serial       uint32
	source       Source
	baseline     storedBaseline
}

func (st *Storage) last(apex wire.Domain) storedZone {
	info, err := st.o.Store.Zone(apex)
	if err != nil && !errors.Is(err, zonestore.ErrNotFound) {
		st.o.Failed(apex, HistoryReadFailed, err)
	}
	return storedZone{
		known: !info.Newest.At.IsZero(), whole: info.Current != nil, baseline: baselineOf(info.Seed),
		removed: !info.Removed.IsZero(), transferred: WasTransferred(&info), serial: info.Newest.Serial, source: SourceOf(&info),
	}
}

// DiffersFromFile reports whether a zone has changes that did not come from its file.
func (st *Storage) DiffersFromFile(apex wire.Domain) bool {
	return st.last(apex).source.Modified
}

// unstoredSerial returns the newest serial that was served before a restart but never stored.
// Secondaries may have it, so it must not be used again.
func (st *Storage) unstoredSerial(d *draft) (serial uint32, ok bool) {
	if st.o.Store == nil {
		return 0, false
	}
	serial, ok = st.o.Store.Unstored(d.apex)
	return serial, ok && (!d.kept.known || wire.NewerSerial(serial, d.kept.serial))
}

// SaveNotes writes what has been noted about zones since their last versions were stored.
func (st *Storage) SaveNotes() {
	if st.o.Store != nil {
		_ = st.o.Store.SaveNotes() // a zone's next write repeats it, and reports a failing store
	}
}
