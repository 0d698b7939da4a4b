package zonedir

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"geodns/internal/base/osfile"
)

// A lease tells exactly whether a file has a writer, but only the file's owner may take one. The package's server does
// not own its files, and a container has no CAP_LEASE. There, a file counts as open from a write until it is closed.

// isOpen reports whether a zone file or include is open for writing. known is false if a writer may have been missed.
func (d *Dir) isOpen(f *os.File, name string, info fs.FileInfo) (open, known bool) {
	open, known = d.tryLease(f)
	if d.writers == nil {
		return open, known
	}
	_, path := hops(d.places.real(), name)
	if known {
		d.writers.Learn(path, open) // the close must start a scan
		return open, true
	}
	return d.writers.Writing(path, info), false
}

// watchWriters starts following the writes in the zones directory. Scans add the directories of the files that they read.
func (w *Watcher) watchWriters() {
	w.dir.forServer = true
	var err error
	if w.dir.writers, err = osfile.OpenWriters(); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		w.o.Log.Warn("file events are unavailable; a zone file of another user may be loaded while it is being written",
			"event", "file-events-unavailable", "error", err, "remedy", remedyFor(err))
	}
	w.dir.writers.Watch(w.dir.path)
}

// closedEvery is how often a Watcher checks whether a file that a scan has left out is finished.
const closedEvery = 250 * time.Millisecond

// checkWriters schedules a scan once such a file is closed. fsnotify does not report that.
func (w *Watcher) checkWriters() {
	finished, waiting := w.dir.writers.Poll()
	if finished {
		w.everything()
	}
	if waiting {
		w.writerTimer.Reset(closedEvery)
	}
}
