// Package gitdir owns what the server knows of a git checkout: where it is, its commit, and the
// result that geodns pull left there.
//
// It reads the files of gitrepository-layout(5), and never runs git.
package gitdir

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
)

// Find returns the work tree that contains path and its git directory, or "" for both. The path must
// be absolute and free of symbolic links.
func Find(path string) (top, dir string) {
	for top = path; filepath.IsAbs(top); top = filepath.Dir(top) {
		dir = filepath.Join(top, ".git")
		info, err := os.Lstat(dir)
		if err == nil && info.IsDir() {
			return top, dir
		}
		if linked, ok := strings.CutPrefix(text(dir), "gitdir: "); ok { // a linked work tree or a submodule
			return top, resolve(top, linked)
		}
		if top == filepath.Dir(top) {
			break
		}
	}
	return "", ""
}

// Locate is like Find for any path that exists.
func Locate(path string) (top, dir string) {
	path, _ = filepath.Abs(path)
	path, _ = filepath.EvalSymlinks(path) // "" after an error
	return Find(path)
}

// head returns the commit that is checked out, or "" if it is unknown, as with the reftable format.
func head(dir string) string {
	id := text(filepath.Join(dir, "HEAD"))
	if ref, ok := strings.CutPrefix(id, "ref: "); ok && filepath.IsLocal(ref) {
		common := resolve(dir, text(filepath.Join(dir, "commondir")))
		if id = text(filepath.Join(common, ref)); id == "" {
			before, _, _ := strings.Cut(text(filepath.Join(common, "packed-refs"))+"\n", " "+ref+"\n")
			id = before[strings.LastIndexByte(before, '\n')+1:]
		}
	}
	if _, err := hex.DecodeString(id); err != nil || len(id) != 40 && len(id) != 64 {
		return ""
	}
	return id
}

// text returns the contents of a regular file without the last line break, or "".
func text(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	data, _ := os.ReadFile(path)
	return strings.TrimRight(string(data), "\r\n")
}

func resolve(base, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(base, path)
}
