//go:build !linux

package osfile

import (
	"errors"
	"io/fs"
	"os"
)

// See osfile_linux.go for the documentation.

const NoFollow = 0

func ID(fs.FileInfo) Identity                   { return Identity{} }
func Owner(fs.FileInfo) (uid, gid int, ok bool) { return 0, 0, false }
func Writable(string) error                     { return nil }
func TryLock(*os.File, bool) error              { return errors.ErrUnsupported }
func Unlock(*os.File) error                     { return errors.ErrUnsupported }
func Dup(int) (int, error)                      { return 0, errors.ErrUnsupported }
func Close(int) error                           { return errors.ErrUnsupported }
func SyncDir(string) error                      { return nil }
func RenameNew(from, to string) error           { return errors.ErrUnsupported }
func Writing(*os.File) (open, known bool)       { return false, false }
func Virtual(*os.File) (bool, error)            { return false, nil }
func Unreliable(string) string                  { return "" }
func DeletedMounts() []string                   { return nil }
func mapFile(*os.File, int) ([]byte, func())    { return nil, nil }

// OpenWithoutLinks is not supported, because only the backup of a server needs it.
func OpenWithoutLinks(string) (*os.File, error) { return nil, errors.ErrUnsupported }

// Writers finds no writer, because that needs inotify.
type Writers struct{}

func OpenWriters() (*Writers, error)              { return nil, errors.ErrUnsupported }
func (*Writers) Close()                           {}
func (*Writers) Watch(string)                     {}
func (*Writers) Writing(string, fs.FileInfo) bool { return false }
func (*Writers) Learn(string, bool)               {}
func (*Writers) Poll() (finished, waiting bool)   { return false, false }
