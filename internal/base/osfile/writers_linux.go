package osfile

import (
	"encoding/binary"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// Writers finds the files that were written and not closed since, from inotify's events. Unlike Writing, it needs no
// privilege, but it sees only the writes since Watch. Each call first reads the pending events, so its result is never stale.
// It is safe for concurrent use, and a nil Writers finds nothing.
type Writers struct {
	mu   sync.Mutex
	fd   int
	open map[dirEntry]write
	buf  [4096]byte
	// finished is set when an awaited file has been closed, replaced or deleted.
	finished bool
}

// dirEntry names a file by its directory's watch, so that the directory may be renamed.
type dirEntry struct {
	watch int32
	name  string
}

type write struct {
	hasData bool // false if the file was only created
	awaited bool // Writing has reported the file
}

// OpenWriters returns a Writers that watches nothing yet.
func OpenWriters() (*Writers, error) {
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("inotify_init1", err)
	}
	return &Writers{fd: fd, open: map[dirEntry]write{}}, nil
}

// Close ends all watches.
func (w *Writers) Close() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	_ = unix.Close(w.fd)
	w.fd = -1
	clear(w.open)
}

// Watch follows the files in a directory from now on, if the system allows that.
func (w *Writers) Watch(dir string) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addWatch(dir)
}

// addWatch returns the directory's watch, which may exist already, or -1.
func (w *Writers) addWatch(dir string) int32 {
	const events = unix.IN_CREATE | unix.IN_MODIFY | unix.IN_CLOSE_WRITE | unix.IN_MOVE | unix.IN_DELETE
	// Without IN_EXCL_UNLINK, closing a replaced file would look like closing its successor.
	watch, _ := unix.InotifyAddWatch(w.fd, dir, events|unix.IN_EXCL_UNLINK|unix.IN_ONLYDIR)
	return int32(watch)
}

// Writing reports whether a file has a writer, and watches its directory from now on. path must not end with a symbolic link.
func (w *Writers) Writing(path string, info fs.FileInfo) bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readEvents()
	file := dirEntry{w.addWatch(filepath.Dir(path)), filepath.Base(path)}
	state, found := w.open[file]
	hardLink := !state.hasData && info.Size() > 0 // a link is created without being opened
	if !found || hardLink || isOnFUSE(path) {
		return false
	}
	state.awaited = true
	w.open[file] = state
	return true
}

// isOnFUSE reports whether a file's events may come from a daemon, which can pass on a write without its close.
func isOnFUSE(path string) bool {
	var where unix.Statfs_t
	return unix.Statfs(path, &where) == nil && where.Type == unix.FUSE_SUPER_MAGIC
}

// Poll reports whether a file that Writing has reported is finished since the last call, and whether any is still open.
func (w *Writers) Poll() (finished, waiting bool) {
	if w == nil {
		return false, false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readEvents()
	for _, state := range w.open {
		waiting = waiting || state.awaited
	}
	finished, w.finished = w.finished, false
	return finished, waiting
}

func (w *Writers) readEvents() {
	for {
		n, err := unix.Read(w.fd, w.buf[:])
		if err != nil || n == 0 {
			return
		}
		for rest := w.buf[:n]; len(rest) > 0; {
			// See struct inotify_event in inotify(7).
			watch, mask := binary.NativeEndian.Uint32(rest), binary.NativeEndian.Uint32(rest[4:])
			end := unix.SizeofInotifyEvent + binary.NativeEndian.Uint32(rest[12:])
			w.note(dirEntry{int32(watch), unix.ByteSliceToString(rest[unix.SizeofInotifyEvent:end])}, mask)
			rest = rest[end:]
		}
	}
}

func (w *Writers) note(file dirEntry, mask uint32) {
	state := w.open[file]
	switch {
	case mask&unix.IN_Q_OVERFLOW != 0: // a lost close must not hold a finished file back
		w.finished = true
		clear(w.open)
	case mask&unix.IN_IGNORED != 0: // the directory is gone
		maps.DeleteFunc(w.open, func(other dirEntry, _ write) bool { return other.watch == file.watch })
	case mask&(unix.IN_CREATE|unix.IN_MODIFY) != 0:
		state.hasData = mask&unix.IN_MODIFY != 0
		w.open[file] = state
	default:
		w.finished = w.finished || state.awaited
		delete(w.open, file)
	}
}
