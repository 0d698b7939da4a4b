// Package gitdir owns what the server knows of a git checkout: where it is, its commit, the
// result that geodns pull left there, and whether the next pull is overdue.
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

// joinedFile is an empty file in the git directory of a checkout that geodns join has made.
const joinedFile = "geodns-joined"

// RecordJoin marks a git directory as made by geodns join.
func RecordJoin(dir string) error { return os.WriteFile(filepath.Join(dir, joinedFile), nil, 0o644) }

// MadeByJoin reports whether a git directory has the mark of RecordJoin.
func MadeByJoin(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, joinedFile))
	return err == nil
}

// commonDir returns the directory that all work trees of a repository share.
func commonDir(dir string) string { return resolve(dir, text(filepath.Join(dir, "commondir"))) }

// head returns the commit that is checked out, or "" if it is unknown.
func head(dir string) string {
	common := commonDir(dir)
	value := looseValue
	if info, err := os.Stat(filepath.Join(common, "reftable")); err == nil && info.IsDir() {
		value = reftableValue
	}
	id := value(dir, "HEAD")
	if ref, ok := strings.CutPrefix(id, "ref: "); ok && filepath.IsLocal(ref) {
		id = value(common, ref)
	}
	if _, err := hex.DecodeString(id); err != nil || (len(id) != 40 && len(id) != 64) {
		return ""
	}
	return id
}

// looseValue returns a reference from its own file, or else from packed-refs.
func looseValue(dir, ref string) string {
	if value := text(filepath.Join(dir, ref)); value != "" {
		return value
	}
	before, _, _ := strings.Cut(text(filepath.Join(dir, "packed-refs"))+"\n", " "+ref+"\n")
	return before[strings.LastIndexByte(before, '\n')+1:]
}

// text returns the contents of a regular file without the last line break, or "".
func text(path string) string { return strings.TrimRight(string(contents(path)), "\r\n") }

// contents returns the contents of a regular file, or nil.
func contents(path string) []byte {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	data, _ := os.ReadFile(path)
	return data
}

func resolve(base, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(base, path)
}
