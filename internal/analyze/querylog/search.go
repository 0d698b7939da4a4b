package querylog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/due"
	"geodns/internal/dns/wire"
	"geodns/internal/server/dnstap"
)

// Filter selects entries. Zero fields select all.
type Filter struct {
	// Client matches a source or client subnet that it overlaps, so an address finds its network.
	Client netip.Prefix
	// Name is in wire form and lower case. With a first label of *, it matches all names below the rest.
	Name         []byte
	Since, Until time.Time
}

func (f *Filter) matches(e *Entry) bool {
	switch parent, below := bytes.CutPrefix(f.Name, []byte("\x01*")); {
	case e.Time.Before(f.Since), !f.Until.IsZero() && !e.Time.Before(f.Until):
		return false
	case f.Client.IsValid() && !f.Client.Overlaps(e.Source) && !f.Client.Overlaps(e.Subnet):
		return false
	case below:
		return len(e.Name) > len(parent) && wire.HasSuffix(e.Name, parent)
	}
	return f.Name == nil || bytes.Equal(e.Name, f.Name)
}

// Search reads logs, and passes on the entries that match.
type Search struct {
	Filter
	Found func(*Entry) error
	Warn  func(string)
	// Idle, if not nil, makes the search follow the log. It is called before each wait.
	Idle     func() error
	Progress bulkinput.Progress

	// Read counts the entries read, also those that did not match. First and Last span their times.
	Read        uint64
	First, Last time.Time
	Sampled     bool
}

// poll is how often a followed file is checked.
const poll = 100 * time.Millisecond

// Run reads each log after its rotated files. A rotated file that is also listed is read once.
func (s *Search) Run(ctx context.Context, logs []string) error {
	covered := map[string]bool{}
	for _, path := range logs {
		for _, file := range append(rotated(path), moved(path)...) {
			covered[filepath.Clean(file)] = true
		}
	}
	logs = slices.DeleteFunc(slices.Clone(logs), func(path string) bool { return covered[filepath.Clean(path)] })
	if s.Idle != nil && len(logs) > 1 {
		return errors.New("only one log can be followed; specify its current file")
	}
	for _, path := range logs {
		s.Progress.Expect(append(slices.DeleteFunc(append(rotated(path), moved(path)...), s.tooOld), path)...)
	}
	for _, path := range logs {
		if err := s.readLog(ctx, path); err != nil {
			return err
		}
	}
	return nil
}

// rotated returns a log's rotated files, oldest first.
func rotated(path string) []string {
	files, _ := dnstap.Files(path) // opening the log reports the error
	return slices.DeleteFunc(files, func(file string) bool { return filepath.Base(file) == filepath.Base(path) })
}

// movedSuffix matches what logrotate or a compressor adds to a log's name, such as .1, .2.gz or -20261120.
var movedSuffix = regexp.MustCompile(`^([._-]\d[\d.TZ_-]*?)?(\.(?:gz|xz|bz2|zst))?$`)

// moved returns the files of a log that another program has rotated or compressed, oldest first.
func moved(path string) (files []string) {
	dir, base := filepath.Split(path)
	entries, _ := os.ReadDir(filepath.Dir(path)) // opening the log reports the error
	own := rotated(path)                         // listed second, so that it has every rotated file in entries
	for _, e := range entries {
		suffix, ok := strings.CutPrefix(e.Name(), base)
		parts := movedSuffix.FindStringSubmatch(suffix)
		if !ok || suffix == "" || parts == nil || slices.Contains(own, dir+e.Name()) {
			continue
		}
		// A compressor removes the original when it is done. Until then, its copy repeats a part of it.
		if parts[1] == "" || parts[2] == "" || !isCopyOf(dir+e.Name(), path+parts[1]) {
			files = append(files, dir+e.Name())
		}
	}
	slices.SortStableFunc(files, func(a, b string) int { return written(a).Compare(written(b)) })
	return files
}

// isCopyOf reports whether a compressed file begins like an original that still exists.
func isCopyOf(compressed, original string) bool {
	whole := headOf(original)
	return whole != nil && bytes.HasPrefix(whole, headOf(compressed))
}

// headSize covers the time of a log's first entry, and so tells one file from another.
const headSize = 512

// headOf returns the start of a file's contents, or nil.
func headOf(file string) []byte {
	f, err := os.Open(file)
	if err != nil {
		return nil
	}
	defer f.Close()
	in, err := new(bulkinput.Progress).Plain(f)
	if err != nil {
		return nil
	}
	head, _ := io.ReadAll(io.LimitReader(in, headSize))
	return head
}

// written returns when a file was last written, or the zero time.
func written(file string) time.Time {
	info, err := os.Stat(file)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// tooOld reports whether a rotated file was last written well before Since.
func (s *Search) tooOld(file string) bool {
	at := written(file)
	return !at.IsZero() && at.Add(time.Minute).Before(s.Since)
}

// readLog reads a log's files in order. It opens the current file before it lists the rotated ones,
// so that a rotation at any moment neither hides a file nor repeats one.
func (s *Search) readLog(ctx context.Context, path string) error {
	newest := "" // the last rotated file that was read
	for first := true; ctx.Err() == nil; first = false {
		current, err := os.Open(path)
		files := rotated(path)
		if i := slices.IndexFunc(files, func(file string) bool { return isFile(current, file) }); i >= 0 {
			files = files[:i]
		}
		files = slices.DeleteFunc(files, func(file string) bool { return file <= newest })
		if len(files) > 0 {
			newest = files[len(files)-1]
		}
		if first {
			files = withMoved(files, path, current)
		}
		noFileAtAll := first && len(files) == 0
		if err != nil && (!errors.Is(err, fs.ErrNotExist) || noFileAtAll) {
			return fmt.Errorf("cannot read the query log: %w", err)
		}
		for _, file := range slices.DeleteFunc(files, s.tooOld) {
			if err := s.readRotated(file); errors.Is(err, errNotDnstap) {
				s.Warn(file + " is not a dnstap file; skipped")
			} else if errors.Is(err, errUnreadable) && !errors.Is(err, fs.ErrNotExist) {
				s.Warn(err.Error() + "; its entries are missing")
			} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
				_ = current.Close()
				return err
			}
		}
		err = nil
		if current != nil {
			err = s.readCurrent(ctx, current, path)
			for _, file := range rotated(path) {
				if isFile(current, file) {
					newest = file
				}
			}
			_ = current.Close()
		} else if s.Idle != nil {
			_, err = s.wait(ctx)
		}
		if err != nil || s.Idle == nil {
			return err
		}
	}
	return nil
}

var errRewritten = errors.New("the file was written again from its start")

// readCurrent reads a log's current file. If the log is followed, it returns once the file is replaced, or
// written again from its start, as a collector's restart and logrotate's copytruncate do.
func (s *Search) readCurrent(ctx context.Context, f *os.File, path string) error {
	var head []byte
	rewritten := func() bool {
		now := make([]byte, headSize)
		n, _ := f.ReadAt(now, 0)
		at, _ := f.Seek(0, io.SeekCurrent)
		info, err := f.Stat()
		before := head
		head = now[:n]
		return err == nil && info.Mode().IsRegular() && (info.Size() < at || !bytes.HasPrefix(head, before))
	}
	err := s.read(f, path, func() (more bool, err error) {
		if s.Idle == nil || !isFile(f, path) {
			return false, nil
		}
		if !rewritten() {
			if more, err = s.wait(ctx); err != nil || !rewritten() {
				return more, err
			}
		}
		return false, errRewritten
	})
	if err == errRewritten {
		return nil
	}
	return err
}

// withMoved inserts a log's moved files, except the current one, among its rotated files by age.
func withMoved(files []string, path string, current *os.File) []string {
	at := 0
	for _, file := range moved(path) {
		for at < len(files) && !written(files[at]).After(written(file)) {
			at++
		}
		if !isFile(current, file) {
			files = slices.Insert(files, at, file)
		}
	}
	return files
}

func (s *Search) readRotated(file string) error {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		s.Warn(file + " was deleted by rotation before it could be read")
	}
	if err != nil {
		return fmt.Errorf("%w the query log: %w", errUnreadable, err)
	}
	defer f.Close()
	return s.Stream(f, file)
}

// isFile reports whether path leads to the open file f, which may be nil.
func isFile(f *os.File, path string) bool {
	open, err := f.Stat()
	named, missing := os.Stat(path)
	return err == nil && missing == nil && os.SameFile(open, named)
}

// wait pauses a search that follows a log, and reports whether to go on.
func (s *Search) wait(ctx context.Context) (bool, error) {
	err := s.Idle()
	return due.Sleep(ctx, poll), err
}

// Stream reads one file or pipe to its end.
func (s *Search) Stream(in io.Reader, name string) error {
	return s.read(in, name, func() (bool, error) { return false, nil })
}

// read reads until growing, which it calls at each end of the input, reports false.
func (s *Search) read(in io.Reader, name string, growing func() (bool, error)) error {
	in, err := s.Progress.Plain(in)
	if err != nil {
		return fmt.Errorf("%w %s: %w", errUnreadable, name, err)
	}
	r := NewReader(in, name)
	for more := true; ; {
		e, err := r.Next()
		if err == nil {
			err = s.take(e)
		} else if err == io.EOF && more {
			more, err = growing() // if false, one more pass reads what was written last
		} else if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
	}
	if r.Skipped > 1 {
		r.Why += fmt.Sprintf(" (%d unreadable entries)", r.Skipped)
	}
	if r.Why != "" {
		s.Warn(r.Why)
	} else if r.Cut {
		s.Warn(name + " ends within an entry: it is being written, or was cut short")
	}
	return nil
}

func (s *Search) take(e *Entry) error {
	if s.Read++; s.Read == 1 || e.Time.Before(s.First) {
		s.First = e.Time
	}
	s.Last = due.Later(s.Last, e.Time)
	s.Sampled = s.Sampled || e.Weight > 1
	if !s.matches(e) {
		return nil
	}
	return s.Found(e)
}
