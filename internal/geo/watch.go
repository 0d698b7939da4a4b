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
	w := watcher{WatchOptions: o, files: k.files()}
	if len(w.files) == 0 {
		<-ctx.Done()
		return
	}
	w.open()
	defer w.close()
	settled := time.NewTimer(0) // Catch changes made before watching began.
	defer settled.Stop()
	for {
		events, errs := w.channels()
		look := o.Sweep
		if events == nil {
			look = o.Interval
		}
		select {
		case <-ctx.Done():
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
	names := []string{k.o.Networks}
	for _, l := range slices.Concat(k.databases, k.layers) {
		names = append(names, l.File)
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// watcher watches the directories of the files and of any symbolic links to them, because files are
// often replaced rather than modified.
type watcher struct {
	WatchOptions
	files  []string
	events *fsnotify.Watcher // nil if file events are unavailable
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
	for _, dir := range want {
		// Add does nothing for a directory that is already watched, but picks up a replacement with
		// the same name.
		err := w.events.Add(dir)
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
