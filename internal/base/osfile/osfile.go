// Package osfile owns the operations on files that differ between operating systems. The server runs
// only on Linux; elsewhere, they do just enough for the commands that work on files.
package osfile

import (
	"errors"
	"io/fs"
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
