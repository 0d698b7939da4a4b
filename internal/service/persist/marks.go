package persist

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/base/storelayout"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/zonestore"
)

// AllZones takes the place of the zone in a mark about the whole server.
const AllZones wire.Domain = ""

// markQuota says how many marks of a kind are stored.
type markQuota struct {
	// max limits the stored marks. They share the store's entries with drains, which must always have room.
	max int
	// event and loss are logged if a mark cannot be stored.
	event, loss string
}

func markQuotas() map[storelayout.Mark]markQuota {
	return map[storelayout.Mark]markQuota{
		storelayout.Diverged: {
			max: 1800, event: "serial-store-failed",
			loss: "cannot store the serials of all diverged zones: resolve the conflicts before the next restart",
		},
		storelayout.Recovered: {
			max: 864, event: "recovery-store-failed",
			loss: "cannot store for all zones that their drains were recovered: a restart may recover cancelled drains again",
		},
		storelayout.Replaced: {
			max: 20, event: "replaced-versions-store-failed",
			loss: "cannot store all warnings about replaced versions: geodns status may omit some after a restart",
		},
		storelayout.Unlisted: {
			max: 1000, event: "held-files-store-failed",
			loss: "cannot store all held zone files: a restart may load them",
		},
		storelayout.Vacated: {
			max: 20, event: "missing-files-store-failed",
			loss: "cannot store all removals of private zones: before you reuse a name, check that its zone is no longer served",
		},
		storelayout.Ineffective: {
			max: humanize.MaxListed, event: "steering-warnings-store-failed",
			loss: "cannot store steering warnings: geodns status may omit them after a restart",
		},
		storelayout.Forced: {
			max: 50, event: "forced-catalog-store-failed",
			loss: "cannot store all forced catalog changes: repeat geodns reload --force after a restart (with fleet.servers, add --local)",
		},
		storelayout.FilesMissing: {
			max: 1, event: "missing-files-store-failed",
			loss: "cannot store whether zone files are missing: restore any missing files before the next restart",
		},
		storelayout.Strips: {
			max: 1, event: "strip-store-failed",
			loss: "cannot store the transfer.allow settings: zones may get new serials at the next start",
		},
		storelayout.Confined: {
			max: 1, event: "private-zones-store-failed",
			loss: "cannot store which zones are kept from other secondaries: the catalog may get a new serial at the next start",
		},
		storelayout.Dropped: {
			max: 100, event: "held-removals-store-failed",
			loss: "cannot store all held removals of secondary zones: after a restart, some may be refreshed only from their last primary",
		},
		storelayout.DrainFates: {
			max: 20, event: "drain-fates-store-failed",
			loss: "cannot store which drained nodes were removed: after a restart, geodns status may warn about their drains",
		},
		storelayout.Unrecovered: {
			max: 1, event: "loss-store-failed",
			loss: "cannot store that acknowledged updates were lost: geodns status may omit that after a restart",
		},
	}
}

func makeMarkKey(kind storelayout.Mark, zone wire.Domain) zonestore.Key {
	return zonestore.MakeMarkKey(kind, storedName(zone))
}

// storedName returns the text that stands for a zone in a key. AllZones must differ from the root zone.
func storedName(zone wire.Domain) string {
	if zone == AllZones {
		return ""
	}
	return zone.String()
}

// Mark is one fact about one zone. The service that sets a mark also clears it once it no longer applies.
type Mark struct {
	Value string
	Until time.Time // for its service to check
}

// Marks holds the marks of one kind, by the zone's name. All of them are kept in memory. Changes
// are written soon and in batches, or at once by Store.SaveMarks. If there are too many, Store.surplus picks
// the marks that are not stored.
type Marks struct {
	changed due.Signal

	mu    sync.Mutex
	all   map[wire.Domain]numberedMark
	count uint64 // of the calls of Set
	dirty bool

	// markTable.writing guards the rest.
	stored map[wire.Domain]Mark
	warned bool // some are not stored, and that has been logged
}

type numberedMark struct {
	Mark
	number uint64
}

// markTable holds all kinds, which are read on first use.
type markTable struct {
	read    sync.Once
	kinds   map[storelayout.Mark]*Marks
	changed due.Signal
	writing sync.Mutex
}

// Marks returns the marks of a kind. It must not be called before Open.
func (st *Store) Marks(kind storelayout.Mark) *Marks { return st.markTable().kinds[kind] }

func (st *Store) markTable() *markTable {
	t := &st.marks
	t.read.Do(func() {
		t.changed = due.NewSignal()
		t.kinds = map[storelayout.Mark]*Marks{}
		for kind := range markQuotas() {
			m := &Marks{changed: t.changed, all: map[wire.Domain]numberedMark{}, stored: map[wire.Domain]Mark{}}
			for _, e := range st.Entries(kind.Kind) {
				apex := zonefile.Apex(e.Zone)
				m.stored[apex] = Mark{e.Value, e.Until}
				m.all[apex] = numberedMark{Mark: m.stored[apex]}
			}
			t.kinds[kind] = m
		}
	})
	return t
}

// Get returns a zone's mark.
func (m *Marks) Get(zone wire.Domain) (Mark, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	x, ok := m.all[zone]
	return x.Mark, ok
}

// All returns a copy of the marks.
func (m *Marks) All() map[wire.Domain]Mark {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make(map[wire.Domain]Mark, len(m.all))
	for zone, x := range m.all {
		all[zone] = x.Mark
	}
	return all
}

// Set adds or replaces a zone's mark.
func (m *Marks) Set(zone wire.Domain, mark Mark) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if was, ok := m.all[zone]; ok && was.Mark == mark {
		return
	}
	m.count++
	m.all[zone] = numberedMark{mark, m.count}
	m.noteChange()
}

// Clear deletes a zone's mark, if there is one.
func (m *Marks) Clear(zone wire.Domain) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.all[zone]; ok {
		delete(m.all, zone)
		m.noteChange()
	}
}

func (m *Marks) noteChange() {
	m.dirty = true
	m.changed.Wake()
}

// takeChanged returns a copy of the marks, unless nothing has changed since the last call.
func (m *Marks) takeChanged() (all map[wire.Domain]numberedMark, changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.dirty {
		return nil, false
	}
	m.dirty = false
	return maps.Clone(m.all), true
}

// SaveMarks writes the marks that have changed. Failures are logged, and Run retries them.
func (st *Store) SaveMarks() (err error) {
	t := st.markTable()
	t.writing.Lock()
	defer t.writing.Unlock()
	for kind, quota := range markQuotas() {
		err = cmp.Or(st.saveKind(t.kinds[kind], kind, quota), err)
	}
	return err
}

func (st *Store) saveKind(m *Marks, kind storelayout.Mark, quota markQuota) (err error) {
	all, changed := m.takeChanged()
	if !changed {
		return nil
	}
	total := len(all)
	limit := max(quota.max, len(m.stored)) // a longer list from release 1.1 may only shrink
	for _, x := range st.surplus(kind, all, limit) {
		delete(all, x.zone)
	}
	wanted := make(map[wire.Domain]Mark, len(all))
	for zone, x := range all {
		wanted[zone] = x.Mark
	}
	var put []zonestore.Entry
	var forget []zonestore.Key
	for zone, mark := range wanted {
		if was, ok := m.stored[zone]; !ok || was != mark {
			put = append(put, zonestore.Entry{Key: makeMarkKey(kind, zone), Value: mark.Value, Until: mark.Until})
		}
	}
	for zone := range m.stored {
		if _, ok := wanted[zone]; !ok {
			forget = append(forget, makeMarkKey(kind, zone))
		}
	}
	if len(put)+len(forget) > 0 {
		err = st.replaceMakingRoom(put, forget)
	}
	if err == nil {
		m.stored = wanted
	} else {
		st.CountError()
		m.mu.Lock()
		m.dirty = true // without a signal, so that the retry waits
		m.mu.Unlock()
	}
	switch {
	case m.warned:
	case err != nil:
		st.Log.Warn(quota.loss, "event", quota.event, "error", err)
	case total > limit:
		st.Log.Warn(quota.loss, "event", quota.event, "limit", limit)
	}
	m.warned = err != nil || total > limit
	return err
}

// writeMarks saves the marks after each change, until ctx is done. The changes during a write and its pause form one batch.
func (st *Store) writeMarks(ctx context.Context) {
	for st.DB.ReadOnly() == nil {
		begin := time.Now()
		var retry <-chan time.Time
		if st.SaveMarks() != nil {
			retry = time.After(storeInterval)
		}
		due.Sleep(ctx, max(storePause, storePauseFactor*time.Since(begin)))
		select {
		case <-ctx.Done():
			return
		case <-st.markTable().changed:
		case <-retry:
		}
	}
}

// clearMarks deletes all marks of a zone.
func (st *Store) clearMarks(zone wire.Domain) {
	for _, m := range st.markTable().kinds {
		m.Clear(zone)
	}
}
