package delegation

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"time"

	"geodns/internal/base/atomicfile"
	"geodns/internal/cluster/fleet"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// This file keeps the fact that a zone was delegated across restarts and rebuilds. It has a file of its own, because
// the store's marks have room for only a few thousand zones.

// topicLost names zones whose delegation is lost. A rebuilt server sees for itself that the other zones are delegated,
// so a healthy fleet sends nothing.
var topicLost = fleet.Topic[bool]{Name: "delegation-lost"}

const (
	// maxShared limits the zones in one exchange. Each exchange draws again, so that all get their turn.
	maxShared = 100
	// savePausePerZone keeps the first round over many zones from rewriting a long file all the time.
	savePausePerZone = 30 * time.Millisecond
)

// memory is the state of the file.
type memory struct {
	restored map[wire.Domain]record // of the zones that have yet to be loaded
	unsaved  bool
	saved    time.Time
	failing  bool
}

func (w *Watcher) restoreMemory() {
	data, err := os.ReadFile(w.File)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var records map[string]record
	if err == nil {
		err = json.Unmarshal(data, &records)
	}
	w.memory.restored = make(map[wire.Domain]record, len(records))
	for name, r := range records {
		w.memory.restored[zonefile.Apex(name)] = r
	}
	if err != nil {
		w.Log.Warn("cannot read which zones were delegated: asking the parents and the fleet again",
			"event", "delegations-unreadable", "file", w.File, "error", err)
	}
	w.memory.unsaved = true // zones may have been removed or turned off meanwhile
}

// saveMemory writes the file if a record has changed, unless it was written within a pause for each zone.
func (w *Watcher) saveMemory(pausePerZone time.Duration) {
	records := w.takeUnsaved(pausePerZone)
	if records == nil || w.File == "" {
		return
	}
	err := atomicfile.Secret(w.File, func(f *os.File) error { return json.NewEncoder(f).Encode(records) })

	w.mu.Lock()
	defer w.mu.Unlock()
	m := &w.memory
	if err != nil && !m.failing {
		w.Log.Warn("cannot store which zones are delegated: after a restart, a lost delegation may go unreported",
			"event", "delegations-store-failed", "file", w.File, "error", err)
	}
	m.failing = err != nil
	m.unsaved = m.unsaved || m.failing
}

// takeUnsaved returns all records if they are to be saved now, and otherwise nil.
func (w *Watcher) takeUnsaved(pausePerZone time.Duration) map[string]record {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := &w.memory
	if !m.unsaved || time.Since(m.saved) < pausePerZone*time.Duration(len(w.zones)) {
		return nil
	}
	m.unsaved = false
	m.saved = time.Now()
	records := map[string]record{}
	for _, e := range w.zones {
		if e.Delegated {
			r := e.record
			r.Faults = e.agreedFaults() // after a restart, a disputed outage would page before the others are heard
			e.savedFaults = len(r.Faults)
			records[e.name] = r
		}
	}
	return records
}

// exchangeMemory takes the other servers' word that a zone was delegated, and gives its own.
func (w *Watcher) exchangeMemory() {
	for _, heard := range topicLost.Heard(w.Fleet) {
		w.noteDelegated(zonefile.Apex(heard.Key))
	}
	if names := w.drawLostZones(); len(names) > 0 {
		topicLost.SetEach(w.Fleet, names)
	}
}

func (w *Watcher) noteDelegated(name wire.Domain) {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := w.zones[name]
	if e == nil || e.Delegated {
		return
	}
	w.setRecord(e, record{Delegated: true})
	w.checkSoon(e)
}

func (w *Watcher) drawLostZones() map[string]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.faulty.Len()+w.failing.Len() == 0 {
		return nil
	}
	names := map[string]bool{}
	for _, e := range w.zones {
		if e.last.state == lost && len(names) < maxShared {
			names[e.name] = true
		}
	}
	return names
}
