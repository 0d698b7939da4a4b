package zonefile

import (
	"bytes"
	"io"
	"regexp"
	"sync"
)

// Format is a kind of file that is mistaken for a zone file.
type Format struct {
	What   string // follows "it is"
	Remedy string
	// HasZones is set if the file holds or lists zones.
	HasZones bool
}

// signature tells a Format by the first line that is no comment, and by a pattern anywhere in the start of the file.
type signature struct {
	first, anywhere *regexp.Regexp
	Format
}

// signatures are compiled on demand, because they are only needed after an error. The first match wins.
var signatures = sync.OnceValue(func() []signature {
	const (
		json   = `^[{[]\s*($|["{])`
		yaml   = `^(---|\? |[\w*.'"-]+:(\s|$))`
		manual = " (docs/moving.md#other-formats)"
	)
	is := func(first, anywhere, what, remedy string) signature {
		return signature{regexp.MustCompile(first), regexp.MustCompile(anywhere), Format{What: what, Remedy: remedy, HasZones: true}}
	}
	other := func(first, what, remedy string) signature {
		s := is(first, "", what, remedy)
		s.HasZones = false
		return s
	}
	return []signature{
		is(`^[.Z&=+@'^C%][\w*.-]*:\S`, "", "in the format of tinydns", "fetch each zone from axfrdns with dig"+manual),
		is(json, `"ResourceRecordSets"`, "an export of Route 53", foreignSyntax["AWS"].remedy),
		is(json, `"data"\s*:\s*\{`, "a zone of abh/geodns, another name server with the same name", "rewrite it as a zone file"+manual),
		is(yaml, `\btype: ['"]?[A-Z]+\b`, "a zone of octoDNS", "let octoDNS write a zone file"+manual),
		other(yaml, "in YAML", "if it is the configuration, specify it with --config"),
		is(`^(var |require\(|D\()`, `\bD\(`, "a script of dnscontrol", "let dnscontrol write zone files"+manual),
		is(`^(zone|options|include|acl|key|view|logging)\s+["{]`, "", "a configuration of BIND", "convert it with geodns import bind"),
		other(`^version https://git-lfs`, "a pointer of Git LFS", "install git-lfs, and run git lfs pull"),
	}
})

// ReadFormat recognises a file of another program by its start.
func ReadFormat(r io.Reader) (Format, bool) {
	head, _ := io.ReadAll(io.LimitReader(r, firstBuffer)) // judge what can be read
	return formatOf(head)
}

func formatOf(head []byte) (Format, bool) {
	for line := range bytes.Lines(bytes.TrimPrefix(head, []byte("\xef\xbb\xbf"))) {
		line = bytes.TrimSpace(line)
		if len(line) == 0 || bytes.ContainsAny(line[:1], "#;/") {
			continue
		}
		for _, s := range signatures() {
			if s.first.Match(line) && s.anywhere.Match(head) {
				return s.Format, true
			}
		}
		break
	}
	return Format{}, false
}

// failFormat ends the parsing with one finding if the file is another program's. It is asked only at the first
// error, so it never refuses a valid file.
func (p *parser) failFormat() bool {
	l := p.lx
	holdsStart := l.r != nil && l.read == int64(l.end)
	if p.stats.Errors > 0 || p.stats.Records > 0 || !holdsStart {
		return false
	}
	f, ok := formatOf(l.buf[:l.end])
	if ok {
		p.stats.Errors++
		p.stats.MayLackApex = true
		p.done = true
		p.report(Finding{Pos: Pos{p.file, 1, 1}, Rule: "foreign", Message: "this is not a zone file: it is " + f.What, Remedy: f.Remedy})
	}
	return ok
}
