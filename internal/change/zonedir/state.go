package zonedir

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/dns/zonefile"
)

// State is the status of one zone file.
type State struct {
	File string // the path used in findings
	// Zone is the name of the zone, with its trailing dot; "" if the file has none.
	Zone    string
	Serial  uint32    // serial of the served version
	Records int       // records in the served version, as counted in the file
	Source  uint64    // hash of the file as last read; see Result
	Loaded  time.Time // when the served version was read, or zero
	// Broken is when the file was first refused, or zero if it is accepted.
	Broken   time.Time
	Held     bool             // see Result
	Confirm  string           // Result.Confirm, if Held is true
	Faulty   bool             // see Result.IsFaulty
	KnockOn  bool             // the refusal may only be the result of another zone's
	Waits    bool             // another version of another zone may end the refusal
	Shrunk   bool             // refused by the shrink limit, which Force overrides
	Missing  bool             // the file is missing, but its zone is kept
	Findings int              // number of errors and warnings
	First    zonefile.Finding // the first error, or else the first warning
}

// Counts summarises the status of all files.
type Counts struct {
	Zones   int // zones with a served version
	Records int // total records in the served versions
	Broken  int // refused files, with or without an older version
	Shrunk  int // files refused by the shrink limit
	Missing int // missing files whose zones are kept
	// Totals since startup.
	Loads    uint64 // versions accepted
	Failures uint64 // versions refused
}

// states holds the status of all files. It may be read concurrently with scans.
type states struct {
	mu     sync.RWMutex
	byFile map[string]*State // each State is immutable
	counts Counts
	zones  zoneNames
	stale  string // path of a stale git lock, or ""
}

// States returns the status of all files, sorted by file.
func (d *Dir) States() []State {
	s := &d.states
	s.mu.RLock()
	list := make([]State, 0, len(s.byFile))
	for _, st := range s.byFile {
		list = append(list, *st)
	}
	s.mu.RUnlock()
	slices.SortFunc(list, func(a, b State) int { return strings.Compare(a.File, b.File) })
	return list
}

// StateOf returns the status of the named zone's file. File is empty if the zone has no file.
func (d *Dir) StateOf(zone string) (st State) {
	d.states.mu.RLock()
	defer d.states.mu.RUnlock()
	if files := d.states.zones.files[zone]; len(files) > 0 {
		st = *files[len(files)-1]
	}
	return st
}

// Counts returns the current totals for all files.
func (d *Dir) Counts() Counts {
	d.states.mu.RLock()
	defer d.states.mu.RUnlock()
	return d.states.counts
}

// Stale returns the path of git's index.lock if the last scan timed out waiting for it, and ""
// otherwise. A stale lock means that git has crashed or is slow, so a zone and its includes may
// come from different commits. Stale is safe for concurrent use.
func (d *Dir) Stale() string {
	d.states.mu.RLock()
	defer d.states.mu.RUnlock()
	return d.states.stale
}

func (s *states) setStale(lock string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stale = lock
}

// note updates a file's status from a scan result.
func (s *states) note(name string, r *Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byFile == nil {
		s.byFile = map[string]*State{}
		s.zones.files = map[string][]*State{}
	}
	now := time.Now()
	st := &State{File: r.File, Source: r.Source, Findings: len(r.Findings), First: first(r.Findings)}
	if r.Apex != "" {
		st.Zone = r.Apex.String()
	}
	old := s.byFile[name]
	if r.Zone != nil {
		st.Serial = r.Zone.Serial()
		st.Records = r.Stats.Records
		st.Loaded = now
		s.counts.Loads++
	} else {
		st.Broken = now
		if st.Held = r.Held; r.Held {
			st.Confirm = r.Confirm()
		}
		st.Faulty = r.IsFaulty()
		st.KnockOn = r.knockOn
		st.Waits = r.Needs != nil || r.Risk != nil
		st.Shrunk = r.Shrunk
		st.Missing = r.Missing
		if old != nil && !old.Broken.IsZero() {
			st.Broken = old.Broken
		}
		if r.Kept && old != nil {
			st.Serial = old.Serial
			st.Records = old.Records
			st.Loaded = old.Loaded
		}
		s.counts.Failures++
	}
	s.put(name, st)
}

func (s *states) remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.put(name, nil)
}

// put replaces a file's status, or removes it if st is nil. The caller holds s.mu.
func (s *states) put(name string, st *State) {
	s.counts.add(s.byFile[name], -1)
	s.counts.add(st, 1)
	s.zones.replace(s.byFile[name], st)
	if delete(s.byFile, name); st != nil {
		s.byFile[name] = st
	}
}

// add adds st to the counts, or subtracts it if by is -1.
func (c *Counts) add(st *State, by int) {
	if st == nil {
		return
	}
	if !st.Loaded.IsZero() {
		c.Zones += by
		c.Records += by * st.Records
	}
	if !st.Broken.IsZero() {
		c.Broken += by
	}
	if st.Shrunk {
		c.Shrunk += by
	}
	if st.Missing {
		c.Missing += by
	}
}

// first returns the first error, or else the first warning.
func first(findings []zonefile.Finding) (f zonefile.Finding) {
	if len(findings) > 0 {
		f = slices.MinFunc(findings, func(a, b zonefile.Finding) int { return cmp.Compare(a.Severity, b.Severity) })
	}
	return f
}
