package geo

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/fsnotify/fsnotify"
)

// WatchOptions configures Watch. Zero values select the defaults.
type WatchOptions struct {
	// Settle is the debounce delay after a file event (default 100 ms).
	Settle time.Duration
	// Sweep is how often to poll for changes that file events missed (default 1 min). Interval is
	// used instead if events are unavailable (default 5 s).
	Sweep, Interval time.Duration
	// Log receives a warning if file events are unavailable. It may be nil.
	Log *slog.Logger
}

// Watch calls onChange whenever a file has changed since the last attempt to load it, until the
// context ends. Calls never overlap. onChange should call Reload; if a file was only half written,
// it is called again on the next change.
func (k *TableKeeper) Watch(ctx context.Context, o WatchOptions, onChange func()) {
	o.Settle = cmp.Or(o.Settle, 100*time.Millisecond)
	o.Sweep = cmp.Or(o.Sweep, time.Minute)
	o.Interval = cmp.Or(o.Interval, 5*time.Second)
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	for ctx.Err() == nil {
		k.watchUntilMoved(ctx, o, onChange)
	}
}

func (k *TableKeeper) watchUntilMoved(ctx context.Context, o WatchOptions, onChange func()) {
	w := watcher{WatchOptions: o, files: k.files()}
	if len(w.files) == 0 {
		select {
		case <-ctx.Done():
		case <-k.moved:
		}
		return
	}
	w.open()
	defer w.close()
	settled := time.NewTimer(0) // Catch changes made before watching began.
	defer settled.Stop()
	for {
		events, errs := w.channels()
		look := o.Sweep
		if events == nil || w.lacksDirectory {
			look = o.Interval
		}
		select {
		case <-ctx.Done():
			return
		case <-k.moved:
			return
		case <-events:
			settled.Reset(o.Settle)
			continue
		case <-errs: // Events were lost.
		case <-settled.C:
		case <-time.After(look):
		}
		// Update the watches first, so that no later change is missed.
		w.updateWatches()
		if k.stale() {
			onChange()
		}
	}
}

func (k *TableKeeper) files() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.o.files()
}

// watcher watches the directories of the files and of any symbolic links to them, because files are
// often replaced rather than modified.
type watcher struct {
	WatchOptions
	files []string
	// lacksDirectory is true while a directory cannot be watched, as before the first download creates it.
	lacksDirectory bool
	events         *fsnotify.Watcher // nil if file events are unavailable
}

func (w *watcher) open() {
	events, err := fsnotify.NewWatcher()
	if err != nil {
		w.fallBackToPolling(err)
		return
	}
	w.events = events
	w.updateWatches()
}

func (w *watcher) close() {
	if w.events != nil {
		_ = w.events.Close()
		w.events = nil
	}
}

func (w *watcher) fallBackToPolling(err error) {
	w.close()
	w.Log.Warn("file events unavailable; polling geolocation files for changes",
		"event", "geo-polling-started", "error", err, "interval", w.Interval)
}

func (w *watcher) channels() (<-chan fsnotify.Event, <-chan error) {
	if w.events == nil {
		return nil, nil
	}
	return w.events.Events, w.events.Errors
}

// updateWatches adds and removes directory watches, since symbolic links may have changed.
func (w *watcher) updateWatches() {
	if w.events == nil {
		return
	}
	want := directories(w.files)
	for _, dir := range w.events.WatchList() {
		if !slices.Contains(want, dir) {
			_ = w.events.Remove(dir) // The watch may already be gone.
		}
	}
	w.lacksDirectory = false
	for _, dir := range want {
		// Add does nothing for a directory that is already watched, but picks up a replacement with
		// the same name.
		err := w.events.Add(dir)
		w.lacksDirectory = w.lacksDirectory || err != nil
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			w.fallBackToPolling(err)
			return
		}
	}
}

// maxLinks bounds how many symbolic links are followed, as the kernel does.
const maxLinks = 40

// directories returns the directories in which a change could replace one of the files.
func directories(files []string) (dirs []string) {
	for _, name := range files {
		for range maxLinks {
			dir := filepath.Dir(name)
			dirs = append(dirs, dir)
			// A parent directory may itself be a link, as in Kubernetes, which switches ..data
			// between directories.
			if real, err := filepath.EvalSymlinks(dir); err == nil && real != dir {
				dirs = append(dirs, real)
			}
			target, err := os.Readlink(name)
			if err != nil {
				break
			}
			if !filepath.IsAbs(target) {
				target = filepath.Join(dir, target)
			}
			name = target
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}
