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
	mu     sync.Mutex
	fd     int
	events *os.File // has fd
	files  map[dirEntry]fileUse
	// moving is the file of the last IN_MOVED_FROM, which has the same cookie as its IN_MOVED_TO.
	moving fileUse
	cookie uint32
	buf    [4096]byte
	// finished is set when an awaited file has been closed, replaced or deleted.
	finished bool
}

// dirEntry names a file by its directory's watch, so that the directory may be renamed.
type dirEntry struct {
	watch int32
	name  string
}

// OpenWriters returns a Writers that watches nothing yet.
func OpenWriters() (*Writers, error) {
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("inotify_init1", err)
	}
	w := &Writers{fd: fd, events: os.NewFile(uintptr(fd), "inotify"), files: map[dirEntry]fileUse{}}
	go w.follow()
	return w, nil
}

// follow reads events until Close. Otherwise a backup that opens many files would overflow the queue, and hide a writer.
func (w *Writers) follow() {
	conn, _ := w.events.SyscallConn() // it fails only for a nil file
	_ = conn.Read(func(uintptr) (done bool) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.readEvents()
		return false
	})
}

// Close ends all watches.
func (w *Writers) Close() {
	if w == nil {
		return
	}
	w.mu.Lock()
	w.fd = -1
	clear(w.files)
	w.mu.Unlock()
	_ = w.events.Close() // it waits for follow, which needs the lock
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
	const events = unix.IN_CREATE | unix.IN_OPEN | unix.IN_MODIFY | unix.IN_ATTRIB | unix.IN_CLOSE | unix.IN_MOVE | unix.IN_DELETE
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
	file, use := w.find(path)
	use.look(info.Size())
	use.awaited = use.isWritten() && !isOnFUSE(path)
	w.put(file, use)
	return use.awaited
}

// Learn is like Writing for a caller that knows whether the file has a writer. Poll then reports that writer's close.
func (w *Writers) Learn(path string, hasWriter bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	file, use := w.find(path)
	use.phase = idle
	if hasWriter {
		use.phase = written
	}
	use.awaited = hasWriter
	w.put(file, use)
}

// find returns what is known of a file after all pending events, and watches its directory.
func (w *Writers) find(path string) (dirEntry, fileUse) {
	w.readEvents()
	file := dirEntry{w.addWatch(filepath.Dir(path)), filepath.Base(path)}
	return file, w.files[file]
}

// put keeps no entry for a file of which nothing is known.
func (w *Writers) put(file dirEntry, use fileUse) {
	if use == (fileUse{}) {
		delete(w.files, file)
	} else {
		w.files[file] = use
	}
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
	for _, use := range w.files {
		waiting = waiting || use.awaited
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
			cookie := binary.NativeEndian.Uint32(rest[8:])
			end := unix.SizeofInotifyEvent + binary.NativeEndian.Uint32(rest[12:])
			w.note(dirEntry{int32(watch), unix.ByteSliceToString(rest[unix.SizeofInotifyEvent:end])}, mask, cookie)
			rest = rest[end:]
		}
	}
}

func (w *Writers) note(file dirEntry, mask, cookie uint32) {
	use := w.files[file]
	wasAwaited := use.awaited
	switch {
	case mask&unix.IN_Q_OVERFLOW != 0: // a lost close must not hold a finished file back
		w.finished = true
		clear(w.files)
		return
	case mask&unix.IN_IGNORED != 0: // the directory is gone
		maps.DeleteFunc(w.files, func(other dirEntry, _ fileUse) bool { return other.watch == file.watch })
		return
	case mask&unix.IN_ISDIR != 0:
		return
	case mask&unix.IN_MOVED_FROM != 0:
		w.moving, w.cookie = use, cookie
		use = fileUse{}
	case mask&unix.IN_MOVED_TO != 0 && cookie == w.cookie:
		use = w.moving
		use.awaited = false
	case mask&(unix.IN_MOVED_TO|unix.IN_DELETE) != 0:
		use = fileUse{}
	default:
		use.note(mask)
	}
	w.finished = w.finished || (wasAwaited && !use.awaited)
	w.put(file, use)
}
