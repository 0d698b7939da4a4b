package gitdir

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
)

// Indexed reports whether git has checked out or added a file in its present state.
//
// Each entry of the index has the file's modification time, as 32 bits each of seconds and nanoseconds (gitformat-index(5)).
// Finding those octets is proof enough, and works for every version of the index and every hash function.
func Indexed(dir string, file os.FileInfo) bool {
	modified := binary.BigEndian.AppendUint32(nil, uint32(file.ModTime().Unix()))
	modified = binary.BigEndian.AppendUint32(modified, uint32(file.ModTime().Nanosecond()))
	return bytes.Contains(contents(filepath.Join(dir, "index")), modified)
}
