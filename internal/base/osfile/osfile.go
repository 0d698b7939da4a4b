// Package osfile owns the operations on files that differ between operating systems. The server runs
// only on Linux; elsewhere, they do just enough for the commands that work on files.
package osfile

// Identity distinguishes a file from its replacement. It is zero where the system has no such data.
type Identity struct {
	Dev, Inode uint64
	Ctime      int64 // nanoseconds since 1970
}
