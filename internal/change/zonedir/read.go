package zonedir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/base/osfile"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
	"geodns/internal/steer/sourcepos"
)

// reading is the result of reading one zone file.
type reading struct {
	Result
	stamps []stamp // nil if the read failed and must be retried
	// includes holds the relative paths named by $INCLUDE, even those that could not be opened.
	includes []string
	deps     []string // other paths that the file depends on; see depsOf
	sum      uint64   // hash of the input and the findings
	busy     bool     // a writer is active, so the read was skipped or is inconsistent
	// unfinished is a file or include that a writer has open, or "".
	unfinished string
	absent     bool // the file vanished after it was listed
}

// loader reads zone files sequentially, reusing its builder and hash.
type loader struct {
	*scan
	builder *zone.Builder
	hash    *xxhash.Digest
}

func newLoader(s *scan) *loader { return &loader{s, zone.NewBuilder(), xxhash.New()} }

// errShuttingDown aborts a read. See Dir.End.
var errShuttingDown = errors.New("the server is shutting down")

// partialLineWait is how long a file that ends mid-line must stay unchanged, while an older version of the zone is served.
const partialLineWait = 2 * time.Second

// OpenFlags are the flags for opening zone files. O_NONBLOCK avoids hanging on a named pipe.
const OpenFlags = os.O_RDONLY | syscall.O_NONBLOCK

// attempt holds the state of a single attempt to read a file.
type attempt struct {
	*loader
	r            reading
	began        time.Time
	pastDeadline bool // the deadline for waiting on writers has passed
	writer       bool // a file is open for writing
}

// load reads a file and compiles its zone, retrying until no write overlaps the read. After the
// deadline, a file that is still being written is refused. A git checkout can extend the
// wait (see gitPatience).
func (l *loader) load(name string, deadline time.Time) reading {
	wasUnfinished := l.files[name] != nil && l.files[name].unfinished
	for begin := time.Now(); ; {
		a := &attempt{loader: l, began: time.Now()}
		a.pastDeadline = !deadline.IsZero() && a.began.After(deadline)
		before := l.git.state()
		careful := !a.pastDeadline || l.waitsForGit()
		retry := careful && l.git.locked(before) // keep waiting for git even after the deadline
		if !retry {
			a.open(name)
			changed := !l.steady(a.r.stamps)
			gitInterfered := careful && l.git.state() != before
			mayReappear := a.r.absent && a.began.Sub(begin) < l.quiet
			retry = gitInterfered || mayReappear
			a.r.busy = changed || retry || a.writer
			if !a.r.busy {
				return a.r
			}
		}
		switch {
		case a.pastDeadline && !retry, l.ended.Load():
			return a.unsteady(name)
		case wasUnfinished && a.r.unfinished != "" && !retry: // waiting again would delay the other zones at every scan
			return a.unsteady(name)
		case deadline.IsZero():
			a.r.busy = true
			return a.r
		}
		time.Sleep(retryEvery)
	}
}

// unsteady returns the result for a file that kept changing, or stayed open.
func (a *attempt) unsteady(name string) reading {
	r := reading{Result: Result{File: filepath.Join(a.path, name), Name: name, Apex: a.r.Apex, Took: a.r.Took}}
	r.deps = a.r.deps // the next write to an include must start a scan
	r.unfinished = a.r.unfinished
	a.hash.Reset()
	file := "the file"
	if r.unfinished != "" && r.unfinished != name {
		file = "the included file " + r.unfinished
	}
	r.problem("being-written", file+" is still being written",
		"wait until the program that writes it has closed it; if that program has ended, touch the file")
	r.sum = a.sumOf(&r)
	return r
}

// problem adds an error that concerns the file as a whole.
func (r *Result) problem(rule, message, remedy string) {
	r.Findings = append(r.Findings, zonefile.Finding{Pos: r.start(), Rule: rule, Message: message, Remedy: remedy})
}

// start returns the position for findings about the file as a whole.
func (r *Result) start() zonefile.Pos { return zonefile.Pos{File: r.File, Line: 1, Column: 1} }

// open opens one file and compiles its zone.
func (a *attempt) open(name string) {
	r := &a.r
	r.File, r.Name = filepath.Join(a.path, name), name
	a.hash.Reset()
	defer func() {
		r.sum = a.sumOf(r)
		r.deps = depsOf(a.places.real(), name, r.includes)
		r.Took = time.Since(a.began)
	}()
	origin, err := a.places.named().Origin(name)
	if err != nil {
		r.problem("file-name", err.Error(),
			"name the file after its zone, as in example.org.zone, or set the zone's \"file\" key in the configuration")
	}
	r.Apex = wire.Domain(origin)
	f, err := os.OpenFile(r.File, OpenFlags, 0)
	if err != nil {
		_, gone := os.Lstat(r.File)
		r.absent = errors.Is(gone, fs.ErrNotExist)
		r.problem("unreadable", osfile.WithoutPath(err).Error(), "check the file's permissions")
		return
	}
	defer f.Close()
	info, err := Regular(f)
	if err != nil {
		r.problem("unreadable", err.Error(), "replace it with a zone file")
		return
	}
	if err := a.fits(info); err != nil {
		r.problem("size-limit", err.Error(), "raise \"limits.zone-file\" in the configuration, or split the zone")
		return
	}
	a.note(f, name, info)
	if !a.writer {
		a.compile(a.hashing(f), origin, info.Size())
	}
}

// fits returns an error if a file exceeds MaxSize. Reading such a file would delay changes to all
// zones, and a sparse file can be huge without using disk space.
func (a *attempt) fits(info fs.FileInfo) error {
	if a.MaxSize > 0 && info.Size() > a.MaxSize {
		return fmt.Errorf("the file is too large: %d MiB, limit %d MiB", info.Size()>>20, a.MaxSize>>20)
	}
	return nil
}

// note records a file's metadata and checks whether it is being written.
func (a *attempt) note(f *os.File, name string, info fs.FileInfo) {
	s := stampOf(name, info).readAt(a.began)
	a.r.stamps = append(a.r.stamps, s)
	open, known := a.isOpen(f, name, info)
	if open {
		a.r.unfinished = name
	}
	switch age := s.age(a.began); {
	case a.pastDeadline:
		// A command that only checks files reads an open one, because its caller may be the writer.
		a.writer = a.r.unfinished != "" && (a.quiet > 0 || a.forServer)
	case open, !known && age < a.quiet, a.quiet > 0 && age < partialLineWait && endsMidLine(f, info.Size()):
		a.writer = true
	}
}

// endsMidLine reports whether a file ends mid-line, as a partial copy usually does.
func endsMidLine(f *os.File, size int64) bool {
	var last [1]byte
	_, err := f.ReadAt(last[:], size-1)
	return err == nil && last[0] != '\n'
}

// compile parses a file and builds the zone.
func (a *attempt) compile(f io.Reader, origin []byte, size int64) {
	const lineLength = 24 // rough average in octets, only a sizing hint
	r, b := &a.r, a.builder
	r.Places = sourcepos.In(r.File)
	names := min(size/lineLength, 1<<20)
	last := a.files[r.Name]
	if last != nil && last.names > 0 {
		names = int64(last.names) // avoids resizing the index
	}
	b.Reset(int(names))
	if last != nil && last.apex != "" && a.Serving != nil {
		b.BuildOn(a.Serving(last.apex))
	}
	detect := a.places.named().Detect
	options := zonefile.Options{
		File: r.File, Origin: origin, FollowSOA: detect, SearchAbove: detect, Open: a.include,
		Reopen: Reopener(a.root, r.File), MaxSize: a.MaxSize, Strings: r.Places.Strings(), Entry: new(zonefile.Entry),
	}
	broken := false
	steering := false // whether the last record was a steering record
	var soa zonefile.Pos
	report := func(found zonefile.Finding) {
		broken = broken || found.Severity == zonefile.Error
		r.Findings = append(r.Findings, found)
		if found.Rule == steer.RuleMisplaced || (found.Rule == zonefile.RuleCut && steering) {
			r.Ineffective = append(r.Ineffective, found)
		}
	}
	stats, err := zonefile.Parse(f, options, func(rr *wire.RR, pos zonefile.Pos) error {
		if a.ended.Load() {
			return zonefile.ErrStop
		}
		if rr.Type == wire.TypeSOA && soa.Line == 0 {
			soa = pos
		}
		if p := b.Add(rr); p != nil {
			found := finding(pos, p)
			if origin := options.Entry.OwnerOrigin(); origin != nil && p.Rule == zone.RuleOutOfZone && !wire.Below(rr.Owner, b.Apex()) {
				found.Message += ", " + zonefile.BecauseOfOrigin(origin)
				found.Remedy = zonefile.OriginRemedy(b.Apex())
			}
			report(found)
		}
		err := r.Places.Note(rr, pos)
		steering = rr.Type == wire.TypeTXT && r.Places.Knows(rr.Owner)
		return err
	}, report)
	r.Stats = stats
	if err != nil {
		r.problem("unreadable", osfile.WithoutPath(err).Error(), "fix the read error and reload")
		broken = true
	}
	if apex := b.Domain(); apex != "" {
		r.Apex = apex
	} else if r.Apex == "" {
		r.Apex = wire.Domain(stats.Apex)
	}
	if broken && (stats.Records == 0 || stats.Stopped) {
		return // Skip the remaining checks, which would only report follow-on errors.
	}
	z, problems := b.Finish()
	for _, p := range problems {
		excused := stats.MayLackApex && (p.Rule == "no-soa" || p.Rule == "no-ns")
		if !excused {
			report(finding(r.start(), p))
		}
	}
	if had := a.displacedZone(r.Name, r.Apex); had != "" && !broken {
		report(otherZone(soa, r.Name, had, r.Apex))
		r.Apex = had
	}
	if !broken {
		r.Zone = z
	}
}

func finding(pos zonefile.Pos, p *zone.Problem) zonefile.Finding {
	f := zonefile.Finding{Pos: pos, Severity: zonefile.Error, Message: p.Message, Remedy: p.Remedy, Rule: p.Rule}
	if p.Warning {
		f.Severity = zonefile.Warning
	}
	return f
}

// sumOf returns a hash of the input and the findings, to detect changes. It also sets r.Source.
func (a *attempt) sumOf(r *reading) uint64 {
	r.Source = a.hash.Sum64()
	for _, f := range r.Findings {
		_, _ = a.hash.WriteString(f.String())
	}
	return a.hash.Sum64()
}

// hashed wraps a file and hashes it as it is read, updating both a per-file hash and a combined
// hash of all the zone's files.
type hashed struct {
	io.ReadCloser
	attempt *attempt
	stamp   int // index into reading.stamps
	own     xxhash.Digest
}

// hashing returns a reader that hashes f, which must be the file last passed to a.note.
func (a *attempt) hashing(f *os.File) *hashed {
	return &hashed{f, a, len(a.r.stamps) - 1, *xxhash.New()}
}

// Read implements io.Reader.
func (h *hashed) Read(p []byte) (int, error) {
	n, err := h.ReadCloser.Read(p)
	_, _ = h.attempt.hash.Write(p[:n])
	_, _ = h.own.Write(p[:n])
	h.attempt.r.stamps[h.stamp].sum = h.own.Sum64()
	return n, err
}

// include opens a file for $INCLUDE. It must be inside the directory, so that zone authors can't
// read other files on the machine. A file that fails to open is tracked too, because it may appear
// later.
func (a *attempt) include(name string) (io.ReadCloser, error) {
	if a.ended.Load() {
		return nil, errShuttingDown
	}
	rel := Within(a.path, name)
	f, info, err := OpenWithin(a.root, rel)
	if !filepath.IsLocal(rel) && err != nil {
		return nil, err
	}
	a.r.includes = append(a.r.includes, rel)
	if err != nil {
		a.r.stamps = append(a.r.stamps, stampWithin(a.root, rel))
		return nil, err
	}
	if err := a.fits(info); err != nil {
		_ = f.Close()
		return nil, err
	}
	a.note(f, rel, info)
	return a.hashing(f), nil
}

// OpenWithin opens a file for $INCLUDE. The file must be inside root.
func OpenWithin(root *os.Root, rel string) (*os.File, fs.FileInfo, error) {
	f, err := root.OpenFile(rel, OpenFlags, 0)
	if err != nil {
		const rule = "only files in the zones directory can be included"
		if !filepath.IsLocal(rel) {
			return nil, nil, fmt.Errorf("%s (%s; set \"zones\" to a folder that contains both files, with `zone-files: detect`)",
				osfile.WithoutPath(err).Error(), rule)
		}
		return nil, nil, fmt.Errorf("%w (%s)", cmp.Or(errors.Unwrap(err), err), rule)
	}
	info, err := Regular(f)
	if err != nil {
		_ = f.Close()
		return nil, nil, err
	}
	return f, info, nil
}

// Reopener returns the function that opens a zone file, or a file in root that it includes.
func Reopener(root *os.Root, file string) func(string) (io.ReadCloser, error) {
	return func(name string) (f io.ReadCloser, err error) {
		if name == file {
			return Open(file)
		}
		f, _, err = OpenWithin(root, Within(root.Name(), name))
		return f, err
	}
}

// Open opens a regular file at any path.
func Open(path string) (*os.File, error) {
	f, err := os.OpenFile(path, OpenFlags, 0)
	if err != nil {
		return nil, err
	}
	if _, err := Regular(f); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// Regular returns f's FileInfo. It fails if f is not a regular file, because reading a pipe or
// device could block forever. It also rejects files in /proc and /sys, which appear regular and can
// be reached through a symbolic link.
func Regular(f *os.File) (fs.FileInfo, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	virtual, err := osfile.Virtual(f)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || virtual {
		return nil, errors.New("not a regular file")
	}
	return info, nil
}

// takesLong reports whether reading the files is likely to take more than a few milliseconds.
// Shorter reads run at normal priority, because on a busy machine a starved thread can stall the
// garbage collector and therefore all queries.
func (d *Dir) takesLong(names []string) bool {
	const limit, perFile, perRecord = 256 << 10, 4 << 10, 32 // measured in bytes of zone file text
	var work int64
	for _, name := range names {
		if info, err := os.Stat(filepath.Join(d.path, name)); err == nil {
			work += info.Size()
		}
		if f := d.files[name]; f != nil {
			work += perRecord * int64(f.records) // accounts for $INCLUDE and $GENERATE
		}
		if work += perFile; work > limit {
			return true
		}
	}
	return false
}
