package osfile

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// NoFollow is the flag that keeps os.OpenFile from following a symbolic link.
const NoFollow = unix.O_NOFOLLOW

// ID returns a file's identity.
func ID(info fs.FileInfo) Identity {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return Identity{s.Dev, s.Ino, s.Ctim.Nano()}
	}
	return Identity{}
}

// Owner returns a file's user and group, if they are known.
func Owner(info fs.FileInfo) (uid, gid int, ok bool) {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(s.Uid), int(s.Gid), true
	}
	return 0, 0, false
}

// Writable returns an error unless this process may create files in dir.
func Writable(dir string) error { return unix.Access(dir, unix.W_OK|unix.X_OK) }

// TryLock locks a file as flock(2) does. It fails with EWOULDBLOCK if another process holds the lock.
func TryLock(f *os.File, shared bool) error {
	how := unix.LOCK_EX
	if shared {
		how = unix.LOCK_SH
	}
	return unix.Flock(int(f.Fd()), how|unix.LOCK_NB)
}

// Unlock undoes TryLock.
func Unlock(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_UN) }

// Dup duplicates a file descriptor. Programs that are started do not inherit the copy.
func Dup(fd int) (int, error) { return unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0) }

// Close closes a file descriptor.
func Close(fd int) error { return unix.Close(fd) }

// SyncDir flushes a directory's entries so that they survive a power failure.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return cmp.Or(dir.Sync(), dir.Close())
}

// RenameNew renames a file unless the new name exists. Some file systems, such as NFS, do not
// support that.
func RenameNew(from, to string) error {
	return unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
}

// Writing reports whether any process has the file open for writing, in which case Linux refuses a
// read lease with EAGAIN (fcntl(2)). known is false if leases are unavailable: on some file
// systems, and for other users' files without CAP_LEASE.
//
// The lease is released immediately, so it delays a new writer by microseconds at most.
func Writing(f *os.File) (open, known bool) {
	leased := WithFD(f, func(fd int) error {
		_, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_RDLCK)
		if err == nil {
			_, _ = unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_UNLCK)
		}
		return err
	})
	return errors.Is(leased, unix.EAGAIN), leased == nil || errors.Is(leased, unix.EAGAIN)
}

// Virtual reports whether f is in /proc or /sys, whose files only appear to be regular.
func Virtual(f *os.File) (bool, error) {
	var where unix.Statfs_t
	err := unix.Fstatfs(int(f.Fd()), &where)
	return where.Type == unix.PROC_SUPER_MAGIC || where.Type == unix.SYSFS_MAGIC, err
}

// Unreliable returns the type of path's file system if its events miss some changes, such as those
// made remotely or below an overlay. Otherwise it returns "".
func Unreliable(path string) string {
	var st unix.Statfs_t
	if unix.Statfs(path, &st) != nil {
		return ""
	}
	return unreliableName(int64(st.Type))
}

func unreliableName(magic int64) string {
	switch uint32(magic) {
	case unix.NFS_SUPER_MAGIC:
		return "NFS"
	case unix.FUSE_SUPER_MAGIC:
		return "FUSE"
	case unix.SMB_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC:
		return "SMB"
	case unix.V9FS_MAGIC:
		return "9p"
	case unix.AFS_SUPER_MAGIC, unix.AFS_FS_MAGIC:
		return "AFS"
	case unix.CEPH_SUPER_MAGIC:
		return "Ceph"
	case unix.CODA_SUPER_MAGIC:
		return "Coda"
	case unix.OVERLAYFS_SUPER_MAGIC:
		return "overlayfs"
	}
	return ""
}

// OpenWithoutLinks opens an absolute path for reading. It fails if any part of the path is a link, and never waits for a pipe.
func OpenWithoutLinks(path string) (*os.File, error) {
	dir := unix.AT_FDCWD
	names := append([]string{"/"}, strings.FieldsFunc(path, func(c rune) bool { return c == '/' })...)
	for i, name := range names {
		flags := unix.O_PATH | unix.O_DIRECTORY
		if i == len(names)-1 {
			flags = unix.O_RDONLY | unix.O_NONBLOCK
		}
		next, err := unix.Openat(dir, name, flags|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if i > 0 {
			_ = unix.Close(dir)
		}
		if err != nil {
			return nil, &fs.PathError{Op: "open", Path: path, Err: err}
		}
		dir = next
	}
	return os.NewFile(uintptr(dir), path), nil
}
