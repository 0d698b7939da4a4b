package zonestore

import (
	"os"

	"golang.org/x/sys/unix"
)

// running is the offset of a byte-range lock far past the end of the file. The process that has the
// store open holds this lock until shutdown begins, so other processes can tell whether the file
// will be released soon.
const running = 1 << 50

// markRunning takes or releases the lock that marks this process as running. If locking fails,
// other processes just wait until they time out.
func markRunning(f *os.File, on bool) {
	kind := int16(unix.F_UNLCK)
	if on {
		kind = unix.F_WRLCK
	}
	_ = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind, Start: running, Len: 1})
}

func isRunning(f *os.File) bool {
	l := unix.Flock_t{Type: unix.F_RDLCK, Start: running, Len: 1}
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &l) == nil && l.Type != unix.F_UNLCK
}

// memoryFile returns a file that exists only in memory.
func memoryFile(name string) (*os.File, error) {
	fd, err := unix.MemfdCreate("geodns.db", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// lacksSpace reports whether f's file system is known to have fewer free bytes than needed.
func lacksSpace(f *os.File, needed uint64) bool {
	var disk unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &disk) != nil {
		return false
	}
	hasSize := disk.Blocks > 0 // ramfs and an unlimited tmpfs report only zeros
	return hasSize && disk.Bavail*uint64(disk.Bsize) < needed
}

// preallocate reserves disk space after an offset, if it can, without changing the file's size.
func preallocate(f *os.File, offset, size int64) {
	_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, offset, size)
}

// dropPages removes mapped memory from this process's resident set.
func dropPages(start, size uintptr) {
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, start, size, unix.MADV_DONTNEED)
}
