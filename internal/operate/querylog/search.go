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
	"slices"
	"time"

	"geodns/internal/base/bulk"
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
	Progress bulk.Progress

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
		for _, file := range rotated(path) {
			covered[filepath.Clean(file)] = true
		}
	}
	logs = slices.DeleteFunc(slices.Clone(logs), func(path string) bool { return covered[filepath.Clean(path)] })
	if s.Idle != nil && len(logs) > 1 {
		return errors.New("only one log can be followed; specify its current file")
	}
	for _, path := range logs {
		s.Progress.Expect(append(slices.DeleteFunc(rotated(path), s.tooOld), path)...)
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

// tooOld reports whether a rotated file was last written well before Since.
func (s *Search) tooOld(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.ModTime().Add(time.Minute).Before(s.Since)
}

// readLog reads a log's files in order. It opens the current file before it lists the rotated ones,
// so that a rotation at any moment neither hides a file nor repeats one.
func (s *Search) readLog(ctx context.Context, path string) error {
	newest := "" // the last rotated file that was read
	for first := true; ctx.Err() == nil; first = false {
		current, err := os.Open(path)
		files := rotated(path)
		if err != nil && (!errors.Is(err, fs.ErrNotExist) || first && len(files) == 0) {
			return fmt.Errorf("cannot read the query log: %w", err)
		}
		for _, file := range files {
			if isFile(current, file) {
				break
			}
			if file > newest && !s.tooOld(file) {
				err = s.readRotated(file)
			}
			if newest = max(newest, file); err != nil && !errors.Is(err, fs.ErrNotExist) {
				_ = current.Close()
				return err
			}
		}
		if err = nil; current != nil {
			err = s.read(current, path, func() (bool, error) {
				if s.Idle == nil || !isFile(current, path) {
					return false, nil
				}
				return s.wait(ctx)
			})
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

func (s *Search) readRotated(file string) error {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		s.Warn(file + " was deleted by rotation before it could be read")
	}
	if err != nil {
		return fmt.Errorf("cannot read the query log: %w", err)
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
	select {
	case <-ctx.Done():
		return false, err
	case <-time.After(poll):
		return true, err
	}
}

// Stream reads one file or pipe to its end.
func (s *Search) Stream(in io.Reader, name string) error {
	return s.read(in, name, func() (bool, error) { return false, nil })
}

// read reads until growing, which it calls at each end of the input, reports false.
func (s *Search) read(in io.Reader, name string, growing func() (bool, error)) error {
	in, err := s.Progress.Plain(in)
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", name, err)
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
	if e.Time.After(s.Last) {
		s.Last = e.Time
	}
	if s.Sampled = s.Sampled || e.Weight > 1; !s.matches(e) {
		return nil
	}
	return s.Found(e)
}
