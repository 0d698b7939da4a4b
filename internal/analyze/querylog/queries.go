package querylog

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// Log is a parsed query log with identical queries merged.
type Log struct {
	Queries []Query `json:"queries"`
	Lines   uint64  `json:"lines"` // lines parsed successfully
	// Skipped counts invalid lines. Why is the first error, with file and line.
	Skipped uint64 `json:"skipped"`
	Why     string `json:"why"`
	// LeftOut counts valid lines dropped because there were too many distinct queries.
	LeftOut uint64 `json:"left-out"`
	// First and Last are the earliest and latest timestamps, or zero if the log has none.
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
	// Gaps lists what was not fully read. It stays with the command that read the log.
	Gaps humanize.Gaps `json:"-"`
}

// Query is a distinct query and its count.
type Query struct {
	Client netip.Prefix `json:"client"`
	Name   string       `json:"name"`
	Type   string       `json:"type"`
	Count  uint64       `json:"count"`
}

// Summary holds the totals for a query log.
type Summary struct {
	Questions uint64 `json:"questions"`
	// Steered counts the queries for steered names.
	Steered uint64 `json:"steered"`
	Skipped uint64 `json:"skipped"`
	Why     string `json:"why"`
	LeftOut uint64 `json:"left-out"`
}

// Summary returns the totals of l. The caller counts the steered queries.
func (l *Log) Summary() *Summary {
	return &Summary{Questions: l.Lines, Skipped: l.Skipped, Why: l.Why, LeftOut: l.LeftOut}
}

// Limits on reading a log.
const (
	MaxQueries = 200_000 // distinct queries
	maxLine    = 64 << 10
)

// Rate returns the log's queries per second, or 0 if unknown.
func (l *Log) Rate() float64 {
	span := l.Last.Sub(l.First).Seconds()
	if l.First.IsZero() || span <= 0 {
		return 0
	}
	return float64(l.Lines) / span
}

// Keep selects the queries that matter. The others are only counted, so they cannot fill the log. nil keeps all.
type Keep func(*Query) bool

// ReadLog reads a query log, which may be compressed. It is dnstap, or text in which each
// line is either in BIND's querylog format or "[TIME] CLIENT NAME TYPE", where TIME follows RFC 3339
// and CLIENT is an address or prefix. Clients in the same /24 or /56 are merged. file is used in
// messages. Invalid entries are counted and skipped, but a log with no valid one is an error.
func (keep Keep) ReadLog(in io.Reader, file string) (*Log, error) {
	l := &logReader{known: map[Query]int{}, keep: keep}
	if err := l.read(in, file); err != nil {
		return nil, err
	}
	return l.result(file)
}

// ReadFiles is like ReadLog for a log and its rotated files, as Search finds them. What cannot be read
// of those is a gap of the kind humanize.Unnamed.
func (keep Keep) ReadFiles(path string) (*Log, error) {
	l := &logReader{known: map[Query]int{}, keep: keep}
	current, err := os.Open(path) // before the listing, so that a rotation hides no file
	defer func() { _ = current.Close() }()
	older := slices.DeleteFunc(withMoved(rotated(path), path, current), func(file string) bool { return isFile(current, file) })
	if err == nil {
		if err := l.read(current, path); err != nil {
			return nil, err
		}
	} else if len(older) == 0 || !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read the query log: %w", err)
	}
	named := len(l.Gaps)
	for _, file := range slices.Backward(older) {
		f, err := os.Open(file)
		if err == nil {
			err = l.read(f, file)
			_ = f.Close()
		}
		if err != nil {
			l.Gaps.Add(humanize.Skipped, "%v; repair this rotated file, or move it away", err)
		}
	}
	for i := named; i < len(l.Gaps); i++ {
		l.Gaps[i].Kind = humanize.Unnamed
	}
	return l.result(path)
}

// read adds the queries and gaps of one file.
func (l *logReader) read(in io.Reader, file string) error {
	before := l.Log
	l.Skipped = 0
	l.Why = ""
	l.LeftOut = 0
	l.masked = 0
	in, err := new(bulkinput.Progress).Plain(in)
	if err == nil {
		if buffered := bufio.NewReader(in); Detect(buffered) {
			err = l.readDnstap(buffered, file)
		} else {
			err = l.readText(buffered, file)
		}
	}
	if err == nil {
		l.noteGaps(file)
	} else {
		err = fmt.Errorf("reading %s failed after %d lines: %w", file, l.Lines-before.Lines+l.Skipped, err)
	}
	l.Skipped += before.Skipped
	l.LeftOut += before.LeftOut
	l.Why = cmp.Or(before.Why, l.Why)
	return err
}

func (l *logReader) result(file string) (*Log, error) {
	switch {
	case l.Lines > 0:
		return &l.Log, nil
	case l.Skipped == 0:
		return nil, fmt.Errorf("%s contains no queries", file)
	}
	return nil, fmt.Errorf("%s contains no valid queries; first error: %s", file, l.Why)
}

type logReader struct {
	Log
	known  map[Query]int // index in Queries, by the query without its count
	keep   Keep
	masked uint64 // queries whose client the log's mask hides
}

func (l *logReader) noteGaps(file string) {
	if l.Skipped > 0 {
		l.Gaps.Add(humanize.Skipped, "%d of the entries in %s cannot be read; remove them. The first: %s", l.Skipped, file, l.Why)
	}
	if l.LeftOut > 0 {
		l.Gaps.Add(humanize.Cut, "%s has over %d distinct queries, so %d were left out; use a shorter log, or a sample",
			file, MaxQueries, l.LeftOut)
	}
	if l.masked > 0 {
		l.Gaps.Add(humanize.Guessed, "%s is masked, so the location of %d queries is a guess; use a log that keeps /24 and /32",
			file, l.masked)
	}
}

func (l *logReader) readText(in io.Reader, file string) error {
	lines := bufio.NewScanner(bulkinput.Text(in))
	lines.Buffer(nil, maxLine)
	for n := 1; lines.Scan(); n++ {
		text := strings.TrimSpace(strings.TrimPrefix(lines.Text(), "\ufeff"))
		if text == "" || strings.HasPrefix(text, "#") {
			continue
		}
		if x, err := readLine(text); err == nil {
			l.add(x.at, x.Query, 1)
		} else if errors.Is(err, errNeverSteered) {
			l.Lines++
		} else if l.Skipped++; l.Skipped == 1 {
			l.Why = fmt.Sprintf("%s:%d: %v", file, n, err)
		}
	}
	return lines.Err()
}

func (l *logReader) readDnstap(in io.Reader, file string) error {
	for r := NewReader(in, file); ; {
		e, err := r.Next()
		l.Skipped, l.Why = r.Skipped, r.Why
		if errors.Is(err, io.EOF) {
			if r.Cut {
				l.Gaps.Add(humanize.Cut, "%s ends within an entry; copy it again", file)
			}
			return nil
		} else if err != nil {
			return err
		}
		if len(e.Name) > 0 && e.Client().IsValid() {
			if e.MaskHides(countryBits.of(e.Client())) {
				l.masked += e.Weight
			}
			q := Query{Client: clientBits.widen(e.Client()), Name: wire.NameString(e.Name), Type: wire.TypeString(e.Type)}
			l.add(e.Time, q, e.Weight)
		}
	}
}

// add counts an entry that stands for n queries.
func (l *logReader) add(at time.Time, q Query, n uint64) {
	l.Lines += n
	l.span(at)
	i, ok := l.known[q]
	if !ok {
		if l.keep != nil && !l.keep(&q) {
			return
		}
		if len(l.Queries) == MaxQueries {
			l.LeftOut += n
			return
		}
		i, l.known[q] = len(l.Queries), len(l.Queries)
		l.Queries = append(l.Queries, q)
	}
	l.Queries[i].Count += n
}

func (l *Log) span(at time.Time) {
	if at.IsZero() {
		return
	}
	l.First = due.First(l.First, at)
	l.Last = due.Later(l.Last, at)
}

// logLine is a parsed log line.
type logLine struct {
	at    time.Time
	Query // without its count
}

var errLine = errors.New("expected CLIENT NAME TYPE, such as 192.0.2.1 www.example.org A, " +
	"optionally preceded by a time such as 2026-11-20T12:00:00Z; BIND's querylog format is also accepted")

// errNeverSteered marks a valid query such as version.bind, or one of a type that only BIND has a name for.
var errNeverSteered = errors.New("not of class IN, or of an unknown type")

func readLine(text string) (x logLine, err error) {
	if before, after, ok := strings.Cut(text, " query: "); ok && strings.Contains(before, "client ") {
		return readBIND(before, after)
	}
	f := strings.Fields(text)
	if len(f) == 4 {
		if x.at, err = time.Parse(time.RFC3339Nano, f[0]); err != nil {
			return x, fmt.Errorf("%q is not a valid time: %w", clip(f[0]), errLine)
		}
		f = f[1:]
	}
	if len(f) != 3 {
		return x, errLine
	}
	return x, x.set(f[0], f[1], f[2])
}

// readBIND parses a line from BIND's "queries" log category:
//
//	20-Nov-2026 12:00:00.123 client @0x7f 192.0.2.1#5353 (www.example.org): query: www.example.org IN A +E(0)K (198.51.100.53) [ECS 203.0.113.0/24/0]
func readBIND(before, after string) (x logLine, err error) {
	if f := strings.Fields(before); len(f) > 1 {
		x.at, _ = time.ParseInLocation("02-Jan-2006 15:04:05.000", f[0]+" "+f[1], time.Local)
	}
	_, who, _ := strings.Cut(before, "client ")
	client := ""
	for _, f := range strings.Fields(who) {
		if a, _, ok := strings.Cut(f, "#"); ok {
			client = a
			break
		}
	}
	if _, ecs, ok := strings.Cut(after, "[ECS "); ok {
		ecs, _, _ = strings.Cut(ecs, "]")
		// The format is address/source/scope. A source length of 0 means that the client opted out
		// of ECS.
		if subnet, _, found := strings.CutLast(ecs, "/"); found && subnet != "" && !strings.HasSuffix(subnet, "/0") {
			client = subnet
		}
	}
	f := strings.Fields(after)
	if len(f) < 3 {
		return x, errors.New("expected a question after \"query:\"")
	}
	// Flags follow the type, unless the line was cut.
	if _, unknown := zonefile.ParseType(f[2]); f[1] != "IN" || (unknown != nil && len(f) > 3) {
		return x, errNeverSteered
	}
	return x, x.set(client, f[0], f[2])
}

func (x *logLine) set(client, name, typ string) error {
	p, err := netip.ParsePrefix(client)
	if err != nil {
		a, err := netip.ParseAddr(client)
		if err != nil || a.Zone() != "" {
			return fmt.Errorf("%q is not a valid address or prefix: %w", clip(client), errLine)
		}
		a = a.Unmap()
		p = netip.PrefixFrom(a, a.BitLen())
	}
	x.Client = clientBits.widen(p)
	wireName, err := zonefile.ParseName(name, []byte{0})
	if err != nil {
		return fmt.Errorf("%q is not a valid domain name: %w", clip(name), err)
	}
	if _, err := zonefile.ParseType(typ); err != nil {
		return err
	}
	x.Name, x.Type = strings.ToLower(wire.NameString(wireName)), strings.ToUpper(typ)
	return nil
}

// clip shortens input for a message.
func clip(text string) string { return humanize.Clip(text, 40, "..") }
