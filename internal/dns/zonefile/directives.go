package zonefile

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/dns/wire"
)

// maxIncludes is the maximum $INCLUDE nesting depth.
const maxIncludes = 16

func itoa(n int) string { return strconv.Itoa(n) }

// directive executes a line that begins with $.
func (p *parser) directive() {
	t := &p.lx.toks[0]
	switch strings.ToUpper(string(p.text(t))) {
	case "$ORIGIN":
		p.originDirective()
	case "$TTL":
		p.ttlDirective()
	case "$INCLUDE":
		p.include()
	case "$GENERATE":
		p.generate()
	default:
		if failForeign(p, t, "directive") {
			return
		}
		p.fail(t, 0, "directive", "unknown directive "+quote(p.text(t)),
			`use $ORIGIN, $TTL, $INCLUDE or $GENERATE; escape a leading dollar sign in an owner as \$`)
	}
}

// arguments validates a directive's argument count.
func (p *parser) arguments(least, most int, form string) bool {
	toks := p.lx.toks
	if len(toks)-1 < least {
		return p.failAtEnd("directive", "missing argument after "+string(p.text(&toks[0])), "expected "+form)
	}
	if len(toks)-1 > most {
		return p.fail(&toks[most+1], 0, "directive",
			"unexpected argument "+quote(p.text(&toks[most+1]))+" after "+string(p.text(&toks[0])), "expected "+form)
	}
	return true
}

// originDirective handles $ORIGIN. A relative name is resolved against the current origin (RFC 1035
// 5.1).
func (p *parser) originDirective() {
	if !p.arguments(1, 1, "$ORIGIN <name>") {
		return
	}
	if kept, ok := p.originName(&p.lx.toks[1]); ok {
		p.setOrigin(kept)
		p.stated = true
	}
}

// originName parses the origin argument of $ORIGIN or $INCLUDE.
func (p *parser) originName(t *token) ([]byte, bool) {
	if t.quoted {
		return nil, p.fail(t, 0, "syntax", "the name "+quote(p.text(t))+" must not be quoted", "remove the quotes")
	}
	name, f, at := p.stats.appendName(nil, p.text(t), p.origin, &letters.kept)
	if f != 0 {
		return nil, p.nameFault(t, f, at, "the origin "+quote(p.text(t)))
	}
	p.apex.checkName(p, t)
	return name, true
}

func (p *parser) setOrigin(name []byte) {
	p.newOrigin = !bytes.Equal(p.origin, name)
	p.origin, p.originLower = name, wire.AppendLower(nil, name)
}

// ttlDirective handles $TTL (RFC 2308 4).
func (p *parser) ttlDirective() {
	if !p.arguments(1, 1, "$TTL <seconds>") {
		return
	}
	if v, ok := p.ttl(&p.lx.toks[1]); ok {
		p.defaultTTL, p.haveDefault = v, true
	}
}

// include handles $INCLUDE (RFC 1035 5.1). The origin and owner are restored afterwards, but TTL
// changes persist, as in BIND.
func (p *parser) include() {
	if p.generated != nil || !p.arguments(1, 2, "$INCLUDE <file> [<origin>]") {
		return
	}
	t := &p.lx.toks[1]
	origin := p.origin
	if len(p.lx.toks) == 3 {
		var ok bool
		if origin, ok = p.originName(&p.lx.toks[2]); !ok {
			return
		}
	}
	name := unescapeAll(p.text(t))
	if name == "" {
		p.fail(t, 0, "include", "the $INCLUDE file name is empty", "specify a file name")
		return
	}
	if len(p.stats.Files) == measureFromIncludes {
		p.expansion.measure(p)
	}
	if p.done || !p.charge(t, includeSize) {
		return
	}
	var first error
	for _, name := range IncludePaths(p.file, name) {
		if !p.mayInclude(t, name) {
			return
		}
		if size, known := p.expansion.sizes[name]; known {
			p.charge(t, size)
			return
		}
		f, err := p.o.Open(name)
		if err == nil {
			p.read(t, f, name, origin)
			return
		}
		if first = cmp.Or(first, err); !p.o.SearchAbove || !errors.Is(first, fs.ErrNotExist) {
			break
		}
	}
	p.fail(t, 0, "include", "cannot open the included file: "+first.Error(), "check the path, which is relative to the including file")
}

// maxAbove is how many folders above the including file are searched.
const maxAbove = 10

// IncludePaths returns where to look for the file that an $INCLUDE in file names: beside file, and then
// in the folders above it, because BIND starts from its working directory.
func IncludePaths(file, name string) (paths []string) {
	if filepath.IsAbs(name) {
		return []string{name}
	}
	for dir := filepath.Dir(file); len(paths) <= maxAbove; dir = filepath.Join(dir, "..") {
		paths = append(paths, filepath.Join(dir, name))
	}
	return slices.Compact(paths)
}

// mayInclude rejects includes that are disabled, circular or nested too deeply.
func (p *parser) mayInclude(t *token, name string) bool {
	if p.o.Open == nil {
		return p.fail(t, 0, "include", "$INCLUDE is not allowed here", "copy the included records into this file")
	}
	if slices.Contains(p.files, filepath.Clean(name)) {
		return p.fail(t, 0, "include-loop", quote([]byte(name))+" includes itself", "remove the line")
	}
	if len(p.files) > maxIncludes {
		return p.fail(t, 0, "include-depth", "includes are nested more than "+itoa(maxIncludes)+" deep", "reduce the nesting")
	}
	return true
}

// read parses an included file.
func (p *parser) read(t *token, f io.ReadCloser, name string, origin []byte) {
	size := p.size
	hadApex := p.apex.name != nil
	stated := p.stated || len(p.lx.toks) == 3 // the third token of $INCLUDE is an origin
	outer := p.source
	p.files = append(p.files, filepath.Clean(name))
	p.stats.Files = append(p.stats.Files, name)
	// Indented lines inherit the previous owner from the including file, as in BIND and NSD.
	p.source = source{
		lx: newLexer(f, nil), file: name, origin: outer.origin, owner: bytes.Clone(outer.owner),
		ownerState: outer.ownerState, stated: stated,
	}
	p.setOrigin(origin)
	records := p.stats.Records
	p.run()
	if p.stats.Included == nil {
		p.stats.Included = map[string]int{}
	}
	p.stats.Included[name] += p.stats.Records - records
	read := p.lx.read
	p.source = outer
	p.charge(t, read) // comments count towards the size limit, since they take time to read
	p.files = p.files[:len(p.files)-1]
	if !hadApex {
		p.apex.align(p)
	}
	if p.expansion.sizes != nil {
		p.expansion.sizes[name] = p.size - size
	}
	if err := f.Close(); err != nil && p.err == nil {
		p.done, p.err = true, err
	}
}

// unescapeAll decodes the escapes in a file name.
func unescapeAll(b []byte) string {
	var s strings.Builder
	for i := 0; i < len(b); i++ {
		if b[i] == '\\' {
			if c, n := unescape(b[i:]); n > 0 {
				s.WriteByte(c)
				i += n - 1
				continue
			}
		}
		s.WriteByte(b[i])
	}
	return s.String()
}
