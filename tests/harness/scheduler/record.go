//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// record is the file that remembers the results of fixed cases between runs. Each result is appended at once,
// so an interrupt loses nothing. The last line about a case counts.
type record struct {
	path   string
	commit string // of this run

	mu     sync.Mutex
	first  entry
	latest map[caseID]entry
}

// caseID includes the part, because one function can run in several parts, with different settings.
type caseID struct {
	Part string `json:"part"`
	Case string `json:"case"`
}

// entry is a line of the record.
type entry struct {
	caseID
	Outcome outcome   `json:"outcome"`
	Commit  string    `json:"commit"`
	Ended   time.Time `json:"ended"`
	Seconds float64   `json:"seconds"`
}

// openRecord reads the record at path. A missing file is an empty record.
func openRecord(path, commit string) (*record, error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	r := &record{path: path, commit: commit, latest: map[caseID]entry{}}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		var e entry
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, fmt.Errorf("%s:%d: %w; delete that line, or delete the file to begin anew", path, number, err)
		}
		r.remember(e)
	}
	return r, os.MkdirAll(filepath.Dir(path), 0o755)
}

func (r *record) remember(e entry) {
	if len(r.latest) == 0 {
		r.first = e
	}
	r.latest[e.caseID] = e
}

// add saves that a fixed case has passed or failed. Other outcomes prove nothing, so an earlier pass stands.
func (r *record) add(f finished) error {
	if f.part.kind == rounds || f.outcome != passed && f.outcome != failed {
		return nil
	}
	e := entry{
		caseID:  caseID{Part: f.part.name, Case: f.test.String()},
		Outcome: f.outcome,
		Commit:  r.commit,
		Ended:   time.Now().UTC().Truncate(time.Second),
		Seconds: f.took.Round(time.Second).Seconds(),
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.remember(e)
	file, err := os.OpenFile(r.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(file).Encode(e), file.Close())
}

// passedAt returns when a case has passed, or the zero time if it remains to be run.
func (r *record) passedAt(p *part, t *test) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.latest[caseID{Part: p.name, Case: t.String()}]; e.Outcome == passed {
		return e.Ended
	}
	return time.Time{}
}
