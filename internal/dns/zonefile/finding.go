package zonefile

import (
	"errors"
	"io"
	"strconv"
)

// Pos is a position in a file. Line and Column are 1-based; Column counts bytes.
type Pos struct {
	File         string
	Line, Column int
}

// String returns "file:line:column".
func (p Pos) String() string {
	return p.File + ":" + strconv.Itoa(p.Line) + ":" + strconv.Itoa(p.Column)
}

// Severity distinguishes errors from warnings.
type Severity uint8

// Error means that part of the file was rejected. Warning means that it was accepted but may not do
// what the author intended.
const (
	Error Severity = iota
	Warning
)

// String returns "error" or "warning".
func (s Severity) String() string {
	if s == Warning {
		return "warning"
	}
	return "error"
}

// RuleCut is the rule for text truncated by an unquoted ";". It is reported right after its record
// is emitted.
const RuleCut = "text-cut"

// RuleComment is the rule for a ";" between two quoted strings, which makes the second a comment.
const RuleComment = "text-comment"

// RuleSize is the rule for a file that exceeds Options.MaxSize.
const RuleSize = "size-limit"

// Finding is an error or warning in a file.
type Finding struct {
	Pos      Pos
	Severity Severity
	Message  string // the problem, in one sentence without a full stop
	Remedy   string // the suggested fix; may be empty
	Rule     string // a short stable id such as "ttl-range"
	// Zone is set in reports on several zones, which may include the same file.
	Zone string
}

// String returns "file:line:column: message; remedy". For a warning, "warning: " precedes the
// message.
func (f Finding) String() string { return f.Pos.String() + ": " + f.Text() }

// Text is like String, without the position.
func (f Finding) Text() string {
	s := f.Message
	if f.Severity == Warning {
		s = "warning: " + s
	}
	if f.Remedy != "" {
		s += "; " + f.Remedy
	}
	return s
}

// Error returns the same text as String, so that a Finding can be used as an error.
func (f Finding) Error() string { return f.String() }

// ErrStop can be returned by the record callback to stop parsing. Parse then returns ErrStop.
var ErrStop = errors.New("zonefile: stopped by the callback")

// Options configures Parse.
type Options struct {
	// File is the name shown in messages; relative names in $INCLUDE are
	// resolved against its directory.
	File string
	// Origin is the initial origin, in lower-case wire form. If it is nil, a relative name before
	// the first $ORIGIN is an error.
	Origin []byte
	// FollowSOA replaces the initial origin with the owner of the SOA, if that is absolute.
	FollowSOA bool
	// SearchAbove tries all IncludePaths of an $INCLUDE, not only the first.
	SearchAbove bool
	// Open opens the file of an $INCLUDE, by its path from the working directory. The caller is
	// responsible for confining access (os.Root). If Open is nil, $INCLUDE is an error.
	Open func(name string) (io.ReadCloser, error)
	// Reopen, if not nil, opens File or an included file for a second reading, so that a file which
	// exceeds MaxSize is refused before it is expanded.
	Reopen func(name string) (io.ReadCloser, error)
	// MaxSize limits the expanded size in octets, counting $INCLUDE and $GENERATE. Each record
	// counts as recordSize plus its data. Exceeding the limit stops parsing with a finding. Zero
	// means no limit.
	MaxSize int64
	// Strings, if not nil, lets the callback map the current TXT record's text to file positions.
	Strings *Strings
	// Entry, if not nil, describes the current record to the callback.
	Entry *Entry
}

// forRereading returns the options for a second reading, which cannot start a third.
func (o *Options) forRereading() Options {
	return Options{File: o.File, Origin: o.Origin, FollowSOA: o.FollowSOA, SearchAbove: o.SearchAbove, Open: o.Reopen, MaxSize: o.MaxSize}
}

// Stats summarises a call to Parse.
type Stats struct {
	Records  int      // records passed to the callback
	Errors   int      // findings of severity Error
	Warnings int      // findings of severity Warning, including unreported ones
	Bytes    int64    // bytes read from all files
	Files    []string // included files, in the order opened, as passed to Options.Open
	Stopped  bool     // parsing stopped before the end of the file
	Apex     []byte   // owner of the first SOA, even an invalid one
	// MayLackApex is set if a rejected entry may have held the SOA or an NS record, so that their
	// absence is no further error.
	MayLackApex bool
	// Included has the records that came from each of Files, directly or through further includes.
	Included map[string]int
	// Respelled counts the names that were not read literally, such as bücher and _sip._tcp.@.
	Respelled int
}

const (
	// recordSize is the approximate memory overhead of a record in a zone, in octets.
	recordSize = 100
	// includeSize is how many bytes each $INCLUDE counts towards MaxSize, so that even an empty
	// file can't be included without limit.
	includeSize = 64 << 10
)

// maxFindings is the number of errors after which parsing stops, and the maximum number of warnings
// reported. A file that reaches it is either not a master file or repeats one mistake.
const maxFindings = 1000
