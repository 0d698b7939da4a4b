// Package persist owns the store of a running server: opening it, saving node health, commands and
// the other services' marks, and the zones that were removed or lost.
//
// A save appends the zones and probe targets that changed to the last snapshot. A new snapshot is
// written by the first save, at shutdown, and when the amendments would outgrow it. Drains and
// about 5,000 active failover steps are also stored as one list of commands, which is recovered
// from a corrupt store.
package persist

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/service"
	"geodns/internal/zonestore"
)

const (
	// storeInterval is the interval between periodic writes of node health. Changes also trigger a
	// write.
	storeInterval = 10 * time.Second
	// To avoid saturating a slow disk, each write is followed by a pause of storePauseFactor times its
	// duration, and at least storePause.
	storePause       = 20 * time.Millisecond
	storePauseFactor = 10
)

const unusableEffects = "the drains and failover choices in it are not applied, " +
	"and zones whose grants allow more than ACME challenges return SERVFAIL"

const (
	unusableRemedy = `make the file readable and writable, or set "store" to another path, then restart the server`
	readOnlyRemedy = "make the store file writable and restart the server"
)

// Store is the database of a running server.
type Store struct {
	*service.Parts
	// DB is temporary if there is no usable store on disk. Err is set if the configured one is unusable.
	DB  *zonestore.Store
	Err error
	// New is true if there was no store at startup, so earlier serials are unknown.
	New bool

	found      fs.FileInfo            // of the file before Open, or nil
	encodeSent func() json.RawMessage // see KeepSent; nil after Close
	savingSent sync.Mutex             // guards encodeSent and its file

	errors atomic.Uint64 // failed store operations
	// healthUnstored is set while the last write of node health and steering state has failed.
	healthUnstored atomic.Bool
	// tooManyEntries is set while the drains do not fit into the store's entries.
	tooManyEntries atomic.Bool
	marks          markTable
	zones          service.Notes[zoneState]
	closed         sync.Once
}

// zoneState is what is known of a zone besides its stored data.
type zoneState struct {
	removed  time.Time // when its file or "secondary" entry was deleted
	lost     error     // why its newest version is corrupt
	problems string    // the steering problems that were last logged
}

// Open opens the configured database, or else a temporary one. The server then still serves the zones that need no
// stored data, and readiness reports any fault. After zonestore.ErrInUse, Open may be called again.
func (st *Store) Open() (err error) {
	path := st.Settings.Start.Store
	st.found, err = os.Stat(path)
	st.New = path == "" || errors.Is(err, fs.ErrNotExist)
	if path != "" {
		if st.DB, err = zonestore.Open(path, st.Log); errors.Is(err, zonestore.ErrInUse) {
			return err
		} else if err != nil {
			st.reportOpenFailure(err)
		}
	}
	if st.DB == nil {
		st.DB, err = zonestore.OpenTemporary(st.Log)
		return err
	}
	if st.DB.Rebuilt() {
		st.CountError() // the store has logged the details
	}
	if err := st.DB.ReadOnly(); err != nil {
		st.CountError()
		st.Log.Error("the store is read-only: serving stored zones but refusing updates; drains and changes will be lost on restart",
			"event", "store-read-only", "file", st.Settings.Start.Store, "error", err,
			"remedy", readOnlyRemedy)
	}
	st.SetLimits(st.Settings.Start)
	return nil
}

func (st *Store) reportOpenFailure(err error) {
	st.CountError()
	takesUpdates := slices.ContainsFunc(st.Settings.Start.ZoneList, func(z config.Zone) bool { return len(z.Updates) > 0 })
	if _, none := os.Stat(st.Settings.Start.Store); errors.Is(none, fs.ErrNotExist) && !takesUpdates {
		st.Log.Warn("running without a store: drains, node health and zone history will be lost on restart",
			"event", "store-create-failed", "error", err,
			"remedy", `set "store" to a writable path, or to "" to disable it`)
		return
	}
	st.Err = err
	st.Log.Error("cannot open the store: "+unusableEffects+"; drains and changes will be lost on restart",
		"event", "store-open-failed", "error", err, "remedy", unusableRemedy)
}

// Durable reports whether what is stored survives a restart. If not, the store has no history either.
func (st *Store) Durable() bool { return st.DB.Durable() }

// errTemporary refuses a command that needs the history.
var errTemporary = errors.New(`zone history requires a store: set "store" in the configuration and restart the server`)

// RequireDurable returns nil, or the reason to refuse a change that a restart would lose.
func (st *Store) RequireDurable() error {
	if st.Durable() {
		return nil
	}
	return cmp.Or(st.Err, errTemporary)
}

// Beside returns the path of a file beside the store, or "" if the store is temporary.
func (st *Store) Beside(file storelayout.File) string {
	if !st.Durable() {
		return ""
	}
	return file.Path(st.Settings.Start.Store)
}

// CountError records a failed store operation.
func (st *Store) CountError() { st.errors.Add(1) }

// Errors returns the number of failed store operations.
func (st *Store) Errors() uint64 { return st.errors.Load() }

// Entries returns the stored entries of one kind. Read errors are reported when drains are loaded.
func (st *Store) Entries(kind string) []zonestore.Entry {
	all, _ := st.DB.Entries()
	return slices.DeleteFunc(all, func(e zonestore.Entry) bool { return e.Kind != kind })
}

// Replace stores some entries and deletes others.
func (st *Store) Replace(put []zonestore.Entry, forget ...zonestore.Key) (err error) {
	if err = st.replaceEntries(put, forget); err != nil {
		st.CountError()
	}
	return err
}

// Serials returns the serials that were last served, if the store is unusable.
func (st *Store) Serials() map[wire.Domain]uint32 {
	if st.Err == nil {
		return nil
	}
	serials, err := zonestore.Serials(st.Settings.Start.Store)
	if err != nil {
		st.Log.Error("cannot read the previous serials: using the serials from the zone files",
			"event", "serials-read-failed", "error", err)
	}
	return serials
}

// PublishFailed implements publish.Options.Failed.
func (st *Store) PublishFailed(apex wire.Domain, what publish.Trouble, err error) {
	level, key := slog.LevelError, "error"
	switch what {
	case publish.StoreFailed:
		st.CountError()
	case publish.Outdated:
		key = "problem"
	case publish.CompactionFailed:
		level = slog.LevelWarn
	}
	st.Log.Log(context.Background(), level, string(what), "event", what.Event(), "zone", apex.String(), key, err)
}

// SetLimits applies the configured journal limits.
func (st *Store) SetLimits(cfg *config.Config) {
	j := &cfg.Journal
	st.DB.SetLimits(zonestore.Limits{ZoneJournal: j.Zone, Total: j.Total, Changes: j.Changes, Reached: st.Reached})
}

// Problems lists what is wrong with the store.
func (st *Store) Problems() (list []problem.Problem) {
	add := func(code problem.Code, zone, text, remedy string) {
		list = append(list, problem.Problem{Code: code, Zone: zone, Text: text, Remedy: remedy})
	}
	if st.Err != nil {
		add(problem.StoreOpenFailed, "", st.Err.Error()+"; "+unusableEffects, unusableRemedy)
		return list
	}
	for apex, z := range st.zones.Where(func(z zoneState) bool { return z.lost != nil }) {
		p := st.adviseOnLost(apex)
		p.Code, p.Zone, p.Text = problem.UpdatesLost, apex.String(), z.lost.Error()
		list = append(list, p)
	}
	path := st.Settings.Start.Store
	if err := st.DB.ReadOnly(); err != nil {
		add(problem.StoreReadOnly, "",
			fmt.Sprintf("the store %s is read-only: updates are refused, and drains will be lost on restart: %v", path, err),
			readOnlyRemedy)
	} else {
		list = append(list, st.WriteProblems()...)
	}
	// Even a complete recovery suggests a failing disk.
	if st.DB.Rebuilt() && time.Since(st.Started) <= 24*time.Hour {
		list = append(list, problem.Problem{
			Code: problem.StoreRebuilt, Text: "the store was corrupt at startup and has been rebuilt",
			Remedy: "check the disk, and see the store-corrupted event in the log; this warning ends after a day, or with a restart",
		})
	}
	return list
}

// Writable returns an error unless the store is durable and writable.
func (st *Store) Writable() error {
	if st.Err != nil {
		return fmt.Errorf("at startup: %w; once that is corrected, restart the server", st.Err)
	}
	if !st.Durable() {
		return errors.New("the server has no store")
	}
	return st.DB.ReadOnly()
}

// SaveAll stores what it can, and returns an error if some state is still only in memory. If verify
// is set, it reads the whole store back; otherwise it only checks the permissions.
func (st *Store) SaveAll(verify bool) error {
	st.Publisher.Storage.Flush()
	st.Conditions.SaveAll() // an amendment lacks the latest results of names that only borrow successes
	err := cmp.Or(st.Writable(), st.SaveMarks())
	switch zones, state := st.Publisher.Storage.UnstoredCount(), st.Conditions.Unstored(); {
	case err != nil:
	case zones > 0:
		err = fmt.Errorf("%s could not be stored", humanize.Count(zones, "zone"))
	case state != "":
		err = errors.New(state)
	case st.healthUnstored.Load():
		err = errors.New("node health and steering state could not be stored")
	case verify:
		err = cmp.Or(st.DB.FlushTimers(), st.DB.Verify())
	default:
		err = cmp.Or(st.DB.FlushTimers(), st.DB.CanReopen())
	}
	if err != nil {
		return fmt.Errorf("drains, updates or transferred zones could be lost: %w", err)
	}
	return nil
}

// Run stores the marks, and node health on each change, periodically and when ctx is done.
func (st *Store) Run(ctx context.Context) {
	var marking sync.WaitGroup
	marking.Go(func() { st.writeMarks(ctx) })
	defer marking.Wait()
	pending, tick := &st.Conditions.Pending, time.NewTicker(storeInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			st.Conditions.SaveAll() // older releases can't read amendments
			return
		case <-tick.C:
			if st.DB.ReadOnly() == nil {
				st.Publisher.Storage.RetryWrites()
			}
		case <-pending.Save:
		}
		select {
		case <-pending.SaveNow: // clear the signal: the save below covers this command
		default:
		}
		begin := time.Now()
		st.Conditions.Save()
		select {
		case <-ctx.Done():
		case <-pending.SaveNow: // a failover must be stored immediately
			pending.Save.Wake()
		case <-time.After(max(storePause, storePauseFactor*time.Since(begin))):
		}
	}
}

// Close flushes pending versions and closes the store.
func (st *Store) Close() {
	if st.DB == nil { // the start failed before Open
		return
	}
	st.closed.Do(func() {
		if st.Publisher != nil {
			st.Publisher.Storage.Close()
		}
		_ = st.SaveMarks() // it logs a failure
		if err := st.DB.Close(); err != nil {
			st.Log.Warn("cannot close the store cleanly", "event", "store-close-failed", "error", err)
		} else if err := st.saveSent(); err != nil {
			st.Log.Info("cannot save what the secondaries were sent: each zone's next transfer will be whole",
				"event", "store-close-failed", "error", err)
		}
	})
}
