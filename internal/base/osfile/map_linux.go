package osfile

import (
	"os"
	"syscall"
)

// mapFile maps the start of a file for reading. It returns nil if the file cannot be mapped.
func mapFile(f *os.File, size int) (content []byte, unmap func()) {
	content, err := syscall.Mmap(int(f.Fd()), 0, size, syscall.PROT_READ, syscall.MAP_PRIVATE)
	if err != nil {
		return nil, nil
	}
	return content, func() { _ = syscall.Munmap(content) }
}
