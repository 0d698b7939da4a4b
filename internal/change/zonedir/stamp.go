package zonedir

import (
	"io/fs"
	"os"
	"time"

	"geodns/internal/base/osfile"
)

// stamp is the metadata used to detect changes to a file. The zero value means no file.
type stamp struct {
	name         string
	size         int64
	mtime, ctime int64 // nanoseconds since 1970
	dev, inode   uint64
	missing      bool // not found, or could not be opened
	// young means that the file was read so soon after a write that another write could have the
	// same timestamp.
	young bool
	sum   uint64 // hash of the content that was read
}

// mtimeResolution is the minimum interval between two writes that guarantees different timestamps.
// Some file systems have a resolution of two seconds.
const mtimeResolution = 2 * time.Second

func stampOf(name string, info fs.FileInfo) stamp {
	id := osfile.ID(info)
	return stamp{name: name, size: info.Size(), mtime: info.ModTime().UnixNano(), ctime: id.Ctime, dev: id.Dev, inode: id.Inode}
}

// stampWithin returns the stamp of an included file. It is marked as missing if the file does not
// exist inside root.
func stampWithin(root *os.Root, name string) stamp {
	info, err := root.Stat(name)
	if err != nil {
		return stamp{name: name, missing: true}
	}
	return stampOf(name, info)
}

// age returns the time since the file was written. It returns 0 if the timestamp is in the future,
// which clock skew on a file server can cause.
func (s *stamp) age(now time.Time) time.Duration {
	return max(0, time.Duration(now.UnixNano()-max(s.mtime, s.ctime)))
}

// readAt returns a copy of s with s.young set if the file was written shortly before now.
func (s stamp) readAt(now time.Time) stamp {
	s.young = !s.missing && s.age(now) < mtimeResolution
	return s
}

// same reports whether two stamps have the same file metadata. It ignores the young and sum fields.
func (s stamp) same(other stamp) bool {
	s.young, s.sum = other.young, other.sum
	return s == other
}
