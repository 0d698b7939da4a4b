package backup

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"geodns/internal/base/osfile"
)

// The server's user can place links in its directories, and root must not read other files on that user's behalf.
// So a link of another user leads only to that user's own files, as when the keys were moved to another disk.

// maxLinks ends a loop of links. Linux has the same limit.
const maxLinks = 40

// place is an absolute path without links above it.
type place struct {
	path string
	via  []foreignLink // the links that have led here
}

// foreignLink is a link of another user that root has followed.
type foreignLink struct {
	path  string
	owner int
}

// linkError means that a link leads to a file of another owner.
type linkError struct {
	link   foreignLink
	target string
}

func (e linkError) Error() string {
	return fmt.Sprintf("the link %s belongs to user %d, but leads to another user's file; if the link is yours, run chown -h root on it",
		e.link.path, e.link.owner)
}

func (p place) enter(name string) place { return place{filepath.Join(p.path, name), p.via} }

// checkOwner returns a linkError unless the file at p may be read.
func (p place) checkOwner(info fs.FileInfo) error {
	owner, _, _ := osfile.Owner(info)
	for _, link := range p.via {
		if link.owner != owner {
			return linkError{link, p.path}
		}
	}
	return nil
}

// resolve follows all links in an absolute path. Unlike filepath.EvalSymlinks, it looks at the owner of each.
func resolve(path string) (place, error) {
	at := place{path: "/"}
	for links, rest := 0, path; links <= maxLinks; {
		name, after, more := strings.Cut(rest, "/")
		next := at.enter(name)
		info, err := os.Lstat(next.path)
		if err != nil {
			return place{}, err
		}
		if info.Mode().Type() != fs.ModeSymlink {
			if !more {
				return next, next.checkOwner(info)
			}
			at = next
			rest = after
			continue
		}
		links++
		if owner, _, _ := osfile.Owner(info); owner != 0 && os.Geteuid() == 0 {
			at.via = append(at.via, foreignLink{next.path, owner})
		}
		target, err := os.Readlink(next.path)
		if err != nil {
			return place{}, err
		}
		if filepath.IsAbs(target) {
			at.path = "/"
		}
		rest = target + "/" + after
	}
	return place{}, fmt.Errorf("%s: %w", path, syscall.ELOOP)
}
