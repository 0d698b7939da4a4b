package zonedir

import (
	"cmp"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fsnotify/fsnotify"

	"geodns/internal/base/limit"
)

// Mode selects how a directory is watched.
type Mode string

// Supported watch modes.
const (
	// Auto uses file system events and falls back to polling.
	Auto Mode = "auto"
	// Poll scans every Interval.
	Poll Mode = "poll"
	// Off disables watching, so zones are scanned only on demand.
	Off Mode = "off"
)

// Default values for WatchOptions.
const (
	DefaultInterval = 5 * time.Second
	DefaultSettle   = 100 * time.Millisecond
	DefaultMost     = time.Second
	DefaultSweep    = time.Minute
)

// pollShare limits the cost of polling: the interval between scans is at least pollShare times the
// duration of a scan.
const pollShare = 20

// WatchOptions configures a Watcher. Zero values select the defaults.
type WatchOptions struct {
	Mode Mode
	// Interval is the polling interval when file events are unavailable. Large directories are
	// polled less often, to use at most 5% of one CPU.
	Interval time.Duration
	// Settle is the quiet period required before a batch is sent. Most is the maximum delay if
	// changes keep arriving.
	Settle, Most time.Duration
	// Sweep is the polling interval when file events are available. Polling catches changes that
	// produce no event, such as a mount over the directory.
	Sweep time.Duration
	// Log, if not nil, receives a warning when events are unavailable.
	Log *slog.Logger
	// Reached, if not nil, counts the limits that are reached.
	Reached *limit.Counts
	// Writers is for a server, in every Mode. Scans then find the writers of files that allow no lease, and even the first scan
	// refuses an open file.
	Writers bool

	// open lets tests substitute the notifier.
	open func() (notifier, error)
}

// Watcher signals when a Dir needs scanning.
type Watcher struct {
	dir     *Dir
	o       WatchOptions
	batches chan ScanOptions
	close   chan struct{}
	closed  sync.WaitGroup
	once    sync.Once
	how     atomic.Pointer[string]

	// The remaining fields belong to the run goroutine.
	set         *watchSet       // nil when only polling
	pending     map[string]bool // files in the next batch
	names       []string        // the keys of the pending map
	all         bool            // the next batch covers all files
	first       time.Time       // time of the first pending event
	quiet       time.Time       // when the quiet period ends; zero until git is seen idle after the last event
	index       stamp           // git's index file when git was last seen idle
	settled     *time.Timer
	pollTimer   *time.Timer
	writerTimer *time.Timer
}

// Watch starts watching the directory until the Watcher is closed. Changes produce a batch, for
// which the receiver should call Scan. Call Watch before the first Scan, so that no change is
// missed. If file events are unavailable, the Watcher logs a warning and polls instead. A Dir has at most
// one Watcher at a time.
func (d *Dir) Watch(o WatchOptions) *Watcher {
	w := &Watcher{
		dir: d, o: o.withDefaults(), batches: make(chan ScanOptions),
		close: make(chan struct{}), pending: map[string]bool{},
	}
	w.setHow("off")
	if o.Writers {
		w.watchWriters()
	}
	if o.Mode == Off {
		return w
	}
	d.places.setRoot(d.path)
	w.start()
	w.closed.Go(w.run)
	return w
}

func (o WatchOptions) withDefaults() WatchOptions {
	o.Interval = cmp.Or(o.Interval, DefaultInterval)
	o.Settle = cmp.Or(o.Settle, DefaultSettle)
	o.Most = cmp.Or(o.Most, DefaultMost)
	o.Sweep = cmp.Or(o.Sweep, DefaultSweep)
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if o.open == nil {
		o.open = openNotifier
	}
	return o
}

// Batches returns the channel on which batches are sent. Each names the zone files that may have changed.
func (w *Watcher) Batches() <-chan ScanOptions { return w.batches }

// How describes how the directory is watched, for status output.
func (w *Watcher) How() string { return *w.how.Load() }

func (w *Watcher) setHow(how string) { w.how.Store(&how) }

// Close stops watching. No batch is sent after it returns.
func (w *Watcher) Close() {
	w.once.Do(func() { close(w.close) })
	w.closed.Wait()
	w.dir.writers.Close()
}

// start subscribes to file system events if they are available.
func (w *Watcher) start() {
	w.settled, w.pollTimer = time.NewTimer(time.Hour), time.NewTimer(time.Hour)
	w.settled.Stop()
	w.writerTimer = time.NewTimer(time.Hour)
	w.writerTimer.Stop()
	if w.o.Mode == Poll {
		w.setHow(fmt.Sprintf("polling every %v", w.o.Interval))
	} else if n, err := w.o.open(); err != nil {
		w.fallBackToPolling(err)
	} else {
		w.set = newWatchSet(n)
		w.follow()
	}
	w.schedule()
}

// run is the event loop. It never blocks on the receiver of batches.
func (w *Watcher) run() {
	defer w.stop()
	for {
		var events <-chan fsnotify.Event
		var errs <-chan error
		if w.set != nil {
			events, errs = w.set.Events(), w.set.Errors()
		}
		var out chan ScanOptions
		if w.due() {
			out = w.batches
		}
		select {
		case <-w.close:
			return
		case ev := <-events:
			w.event(ev)
		case err := <-errs:
			w.failed(err)
		case <-w.dir.places.rescanned:
			w.follow()
			w.checkWriters()
		case <-w.writerTimer.C:
			w.checkWriters()
		case <-w.pollTimer.C:
			w.follow()
			w.everything()
			w.first = time.Now().Add(-w.o.Most) // Make the batch due immediately.
			w.schedule()
		case <-w.settled.C:
			w.checkGit()
		case out <- w.batch():
			w.pending = map[string]bool{}
			w.names = nil
			w.all = false
			w.first = time.Time{}
		}
	}
}

func (w *Watcher) stop() {
	if w.set != nil {
		_ = w.set.Close()
	}
}

// event adds the affected files to the next batch.
func (w *Watcher) event(ev fsnotify.Event) {
	if ev.Name == "" {
		return
	}
	names, all := w.dir.places.affected(ev.Name)
	if (all || len(names) > 0) && !w.first.IsZero() && time.Since(w.first) > w.o.Most-w.o.Settle {
		w.o.Reached.Add(limit.FileEvents) // the batch is due before another quiet period can end
	}
	if all {
		w.everything()
		w.follow()
		return
	}
	for _, name := range names {
		if !w.pending[name] {
			w.pending[name] = true
			w.names = append(w.names, name)
		}
	}
	if len(names) > 0 {
		w.touch()
	}
}

// everything turns the next batch into a full scan.
func (w *Watcher) everything() {
	w.all = true
	w.touch()
}

// touch restarts the quiet period, postponing the next batch.
func (w *Watcher) touch() {
	w.quiet = time.Time{}
	if w.first.IsZero() {
		w.first = time.Now()
	}
	w.wake()
}

// checkGit starts the second half of the quiet period once git is idle. That leaves time for all of
// the checkout's events to arrive, so the scan can skip files without an event.
func (w *Watcher) checkGit() {
	if w.first.IsZero() || !w.quiet.IsZero() {
		return
	}
	var git gitTree
	git.find(w.dir.places.real())
	if now := git.state(); !git.locked(now) || w.dir.Stale() != "" {
		w.quiet, w.index = time.Now().Add(w.o.Settle/2), now.index
	}
	w.wake()
}

// wake sets the timer for the next half of the quiet period, or for when the batch is due.
func (w *Watcher) wake() {
	wait := w.o.Settle / 2
	if left := time.Until(w.dueAt()); left > 0 {
		wait = min(wait, left)
	}
	w.settled.Reset(wait)
}

func (w *Watcher) dueAt() time.Time {
	if most := w.first.Add(w.o.Most); w.quiet.IsZero() || most.Before(w.quiet) {
		return most
	}
	return w.quiet
}

// due reports whether a batch is ready to send.
func (w *Watcher) due() bool {
	return !w.first.IsZero() && !time.Now().Before(w.dueAt())
}

// batch returns the pending batch. It runs on every event, so it must be cheap.
func (w *Watcher) batch() ScanOptions {
	if w.all {
		return ScanOptions{}
	}
	b := ScanOptions{Names: w.names}
	if !w.quiet.IsZero() && !time.Now().Before(w.quiet) {
		b.index = w.index
	}
	return b
}

// failed schedules a full scan after a notifier error, because events may have been lost.
func (w *Watcher) failed(err error) {
	if err == nil {
		return
	}
	w.o.Reached.Add(limit.FileEvents)
	w.o.Log.Debug("file events were missed; scanning all zone files", "event", "file-events-missed", "error", err)
	w.everything()
	w.follow()
}

// follow updates the watches to cover the directories that the zone files now depend on.
func (w *Watcher) follow() {
	if w.set == nil {
		return
	}
	news, err := w.set.sync(w.dir.places.watched())
	if err != nil {
		_ = w.set.Close()
		w.set = nil
		w.fallBackToPolling(err)
		w.everything()
		w.schedule()
		return
	}
	if news {
		w.everything() // A directory may have changed before its watch was added.
	}
	if w.set.unsure {
		w.pollTimer.Reset(w.o.Settle)
	}
	if fs := w.set.blind; fs != "" {
		w.setHow(fmt.Sprintf("events plus polling every %v, because %s may not report all changes", w.o.Interval, fs))
	} else {
		w.setHow("events")
	}
}

// fallBackToPolling reports the fallback to polling and its cause.
func (w *Watcher) fallBackToPolling(err error) {
	w.o.Log.Warn("file events are unavailable; polling the zones directory instead", "event", "file-events-unavailable",
		"error", err, "interval", w.o.Interval, "remedy", remedyFor(err))
	w.setHow(fmt.Sprintf("polling every %v: %v", w.o.Interval, err))
}

// schedule sets the time of the next poll.
func (w *Watcher) schedule() {
	every := w.o.Interval
	if w.set != nil && w.set.blind == "" {
		every = w.o.Sweep
	}
	w.pollTimer.Reset(max(every, pollShare*w.dir.places.lastTook()))
}
