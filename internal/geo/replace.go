package geo

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"geodns/internal/base/atomicfile"
)

// Replace writes a file atomically, so that a TableKeeper never sees partial content, even after a
// crash. The parameter "like" is the path of the configured file, whose permissions are copied if
// it exists. Symbolic links are followed only when writing the configured file itself, since an
// attacker could plant links next to it.
func Replace(name, like string, content []byte) error {
	if target, err := filepath.EvalSymlinks(name); err == nil && name == like {
		name = target
	}
	info, _ := os.Stat(like)
	err := atomicfile.Replace(name, info, atomicfile.Bytes(content))
	if pe, ok := errors.AsType[*fs.PathError](err); ok {
		err = fmt.Errorf("%w; check that the directory exists, is writable and has free space", pe.Err)
	}
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", name, err)
	}
	return nil
}
