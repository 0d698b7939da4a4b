// Package osfile owns the operations on files and descriptors that package os lacks. The server runs
// only on Linux; elsewhere, they do just enough for the commands that work on files.
package osfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Identity distinguishes a file from its replacement. It is zero where the system has no such data.
type Identity struct {
	Dev, Inode uint64
	Ctime      int64 // nanoseconds since 1970
}

// WithoutPath strips the file name from a file error, for a message that already has it.
func WithoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}

// IsDir reports whether path leads to a directory.
func IsDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// WithFD calls f with the descriptor of a file or socket, which stays open until f returns.
func WithFD(c syscall.Conn, f func(fd int) error) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	return Control(raw, f)
}

// Control is like WithFD, for a raw connection.
func Control(c syscall.RawConn, f func(fd int) error) (err error) {
	if closed := c.Control(func(fd uintptr) { err = f(int(fd)) }); closed != nil {
		return closed
	}
	return err
}

// IsAbsent reports whether a file does not exist, or lies in a directory that is closed to this user.
func IsAbsent(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)
}

// Inside reports whether path is dir or below it.
func Inside(dir, path string) bool {
	dir, _ = filepath.Abs(dir)
	path, _ = filepath.Abs(path)
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}
