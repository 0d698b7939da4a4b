package geo

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"geodns/internal/base/osfile"
)

// maxFile is the maximum size of a source file, in bytes.
const maxFile = 1 << 30

// stamp is the metadata used to detect changes to a file. The zero value means that no file is
// configured.
type stamp struct {
	osfile.Identity
	size  int64
	mtime int64 // Unix time in nanoseconds
}

// absent is the stamp of a file that cannot be found.
var absent = stamp{size: -1}

func stampOf(name string) stamp {
	if name == "" {
		return stamp{}
	}
	info, err := os.Stat(name)
	if err != nil {
		return absent
	}
	return stampOfInfo(info)
}

func stampOfInfo(info fs.FileInfo) stamp {
	return stamp{osfile.ID(info), info.Size(), info.ModTime().UnixNano()}
}

// readFile reads a file into memory.
func readFile(name string) (content []byte, s stamp, err error) {
	s, err = viewFile(name, func(view []byte) { content = bytes.Clone(view) })
	return content, s, err
}

// viewFile is like osfile.View for a source. After an error, what use has found must be discarded.
func viewFile(name string, use func(content []byte)) (s stamp, err error) {
	fail := func(message string) (stamp, error) { return s, Error{File: name, Message: message} }
	// The stamp comes first, so that a file that appears just after a failed attempt counts as changed.
	s = stampOf(name)
	// Without O_NONBLOCK, opening a pipe would wait for a writer.
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return fail("cannot read file: " + reason(err))
	}
	defer f.Close() //nolint:errcheck // It was only read.
	info, err := f.Stat()
	if err != nil {
		return fail("cannot read file: " + reason(err))
	}
	s = stampOfInfo(info)
	switch {
	case !info.Mode().IsRegular():
		return fail("not a regular file; correct the path")
	case s.size > maxFile:
		return fail(fmt.Sprintf("file size exceeds %d bytes; use a smaller file", maxFile))
	}
	err = osfile.View(f, int(s.size), use)
	if now, unknown := f.Stat(); unknown != nil || stampOfInfo(now) != s {
		return fail("file changed while being read and will be reloaded; to avoid this, write a temporary file and rename it")
	}
	if err != nil {
		return fail("cannot read file: " + reason(err))
	}
	return s, nil
}

// reason describes a system error and suggests a remedy.
func reason(err error) string {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "file not found; correct the path or create the file"
	case errors.Is(err, fs.ErrPermission):
		return "permission denied; make the file and its directories accessible to the user running geodns"
	}
	return err.Error()
}
