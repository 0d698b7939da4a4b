package osfile

import (
	"io"
	"os"
	"runtime/debug"
)

// View calls use with the first size bytes of a file. Where possible, they are mapped, so that the kernel can drop
// them when memory is short. use must keep no reference to them, and must read them in its own goroutine.
// If the file is truncated meanwhile, View returns an error.
func View(f *os.File, size int, use func(content []byte)) (err error) {
	content, unmap := mapFile(f, size)
	if content == nil {
		content = make([]byte, size)
		if _, err = io.ReadFull(f, content); err == nil {
			use(content)
		}
		return err
	}
	defer unmap()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case interface{ Addr() uintptr }: // a page is gone
			err = io.ErrUnexpectedEOF
		default:
			panic(cause)
		}
	}()
	use(content)
	return nil
}
