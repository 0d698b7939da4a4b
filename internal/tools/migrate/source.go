package migrate

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/osfile"
)

// Limits on a source. A file counts each time it is read.
const (
	MaxIncludes = 16      // depth of includes
	MaxNesting  = 64      // depth of brackets, and of references
	MaxValues   = 2 << 20 // words of a configuration
	maxFile     = 256 << 20
	maxBytes    = 1 << 30
	maxFiles    = 200_000
)

// Source reads the files of the other server.
type Source struct {
	// Path is the imported file or directory, and Dir that directory or the file's.
	Path, Dir string

	report *Report
	bytes  int64
	files  int
	err    error
	moved  map[string]bool // directories that Locate has reported
}

func newSource(path string, r *Report) *Source {
	s := &Source{Path: path, Dir: path, report: r, moved: map[string]bool{}}
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		s.Dir = filepath.Dir(path)
	}
	return s
}

// Fail ends the import: all further reads fail, and nothing is written. It returns the first error.
func (s *Source) Fail(err error) error {
	s.err = cmp.Or(s.err, err)
	return s.err
}

// Err returns the error that ended the import, if any.
func (s *Source) Err() error { return s.err }

// Read returns the text of a regular file in UTF-8, without byte order marks and with LF as line end.
func (s *Source) Read(path string) (string, error) {
	at := Pos{File: path}
	if s.files++; s.files > maxFiles {
		return "", s.Fail(at.Errorf("the source has more than %d files and includes; import it in parts", maxFiles))
	}
	info, err := os.Stat(path)
	switch {
	case s.err != nil:
		return "", s.err
	case err != nil:
		return "", unreadable(at, err)
	case !info.Mode().IsRegular():
		return "", at.Errorf("not a regular file")
	}
	if s.bytes += info.Size(); info.Size() > maxFile || s.bytes > maxBytes {
		return "", s.Fail(at.Errorf("the source is too large (limits: %d MiB for a file, %d MiB in all); import it in parts",
			maxFile>>20, maxBytes>>20))
	}
	f, err := os.Open(path)
	if err != nil {
		return "", unreadable(at, err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, info.Size()))
	if err != nil {
		return "", unreadable(at, err)
	}
	return decode(at, data)
}

// loneCR leaves UTF-16 alone, whose NUL stands between CR and LF.
var loneCR = regexp.MustCompile(`\r([^\r\n\x00])`)

func decode(at Pos, data []byte) (string, error) {
	if bytes.HasPrefix(data, []byte(RawZone)) {
		return string(data), nil
	}
	if bytes.IndexByte(data, '\n') >= 0 { // to BIND, a lone CR then ends no comment
		data = loneCR.ReplaceAll(data, []byte(" $1"))
	}
	data = bulkinput.Decode(data)
	if bytes.IndexByte(data, 0) >= 0 {
		return "", at.Errorf("the file is binary, or mixes UTF-16 with other text, as PowerShell's >> can; save it as UTF-8")
	}
	return string(data), nil
}

// RawZone begins a zone file in BIND's binary format, which Read returns unchanged.
const RawZone = "\x00\x00\x00"

func unreadable(at Pos, err error) error {
	switch cause := Template(at.File); {
	case cause != "":
		return at.Errorf("the name %s", cause)
	case errors.Is(err, fs.ErrNotExist):
		return at.Errorf("file not found")
	}
	return at.Errorf("%v", errors.Unwrap(err))
}

// Locate returns where a file or pattern that the source names is on this machine. A relative path
// starts in base. A source that was copied, such as a git checkout, still has the server's absolute
// paths, so their ends are also tried in and above the source's directory.
func (s *Source) Locate(base, path string, at Pos) string {
	if !strings.HasPrefix(path, "/") && !filepath.IsAbs(path) {
		return filepath.Join(base, path)
	}
	dir, _ := filepath.Abs(s.Dir)
	// This machine's /etc may hold another server's files.
	foreign := strings.HasPrefix(filepath.ToSlash(path), "/etc/") && !strings.HasPrefix(dir+"/", "/etc/")
	if (exists(path) && !foreign) || osfile.Inside(s.Dir, path) {
		return path
	}
	parts := strings.Split(strings.TrimLeft(filepath.ToSlash(path), "/"), "/")
	for i := max(len(parts)-MaxIncludes, 0); i < len(parts); i++ {
		for _, up := range [...]string{".", "..", "../..", "../../.."} {
			found := filepath.Join(s.Dir, up, filepath.Join(parts[i:]...))
			// A short end matches too easily, so the further up, the more of the path must match.
			longEnough := up == "." || i == 0 || (up == ".." && i < len(parts)-1)
			if !longEnough || !exists(found) {
				continue
			}
			if from := filepath.Dir(path); !s.moved[from] {
				s.moved[from] = true
				s.report.Note(at, "files in %s were read from %s", from, filepath.Dir(found))
			}
			return found
		}
	}
	if foreign && exists(path) {
		s.report.Note(at, "%s is not in the source, so this machine's own file was read; check that it is the server's", path)
	}
	return path
}

func exists(pattern string) bool { return len(Glob(pattern)) > 0 }

// Glob returns the file with the given name, or else those that match it as in a shell.
func Glob(pattern string) []string {
	if _, err := os.Stat(pattern); err == nil {
		return []string{pattern}
	}
	list, _ := filepath.Glob(pattern)
	return slices.DeleteFunc(list, func(path string) bool { return filepath.Base(path)[0] == '.' })
}

var templateMark = regexp.MustCompile(`\{\{[- ]*[A-Za-z_.$][^;{}\n]*\}\}|\{%|\{#|<%`)

// Template returns the rest of a sentence about text that has the marks of a template, or else "".
func Template(text string) string {
	switch mark := templateMark.FindString(text); {
	case mark == "":
		return ""
	case mark == "<%":
		return "is an ERB or EPP template (<% .. %>); render it first, or import the files from a running server"
	}
	return "is a Jinja or Go template ({{ .. }}); render it first, or import the files from a running server"
}
