package zonefile

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"

	"geodns/internal/dns/wire"
)

// This file finds what other programs' exports keep only in comments.

// marksProxied reports whether a comment has Cloudflare's or dnscontrol's mark of a proxied record.
func marksProxied(comment []byte) bool {
	return bytes.Contains(comment, []byte("cf-proxied:true")) || bytes.Contains(comment, []byte("CF_PROXY_ON"))
}

// dnscontrolClassColumn is where dnscontrol writes IN, unless the owner is too long for that.
const dnscontrolClassColumn = 18

// warnExportMarks warns if the comment of a valid entry states how the record was served.
func (p *parser) warnExportMarks() {
	toks := p.lx.toks
	p.aligned = p.aligned || slices.ContainsFunc(toks[:min(len(toks), 3)], func(t token) bool {
		return t.column == dnscontrolClassColumn && string(p.text(&t)) == "IN"
	})
	switch {
	case len(p.lx.comment) == 0:
	case marksProxied(p.lx.comment):
		p.warn(&toks[0], "foreign", "Cloudflare proxied this record, but geodns publishes your origin's address or name",
			"if clients may reach the origin directly, remove the comment from your zone file, but not from the export (docs/moving.md)")
	case bytes.Contains(p.lx.comment, []byte("AWS routing=")):
		p.warn(&toks[0], "foreign",
			"this record has a routing policy of Route 53 in its comment, which is ignored, so every client gets the record",
			foreignSyntax["AWS"].remedy)
	}
}

// disabledRecord matches the owner, TTL and type of a record. dnscontrol writes no absolute owners.
var disabledRecord = regexp.MustCompile(`^([^\s;]*[^\s;.]) +(?:(\d+) +)?IN ([A-Z][A-Z0-9_]+) +\S`)

// warnDisabledRecord warns of the comment that dnscontrol 4 writes for a record whose type is not standard. People also
// disable records with a ";", so the line must have exactly the columns of dnscontrol.
func (p *parser) warnDisabledRecord(line int, comment []byte) {
	if !bytes.Contains(comment, []byte(" IN ")) {
		return
	}
	m := disabledRecord.FindSubmatch(comment)
	if m == nil {
		return
	}
	owner, ttl, typ := m[1], m[2], m[3]
	head := fmt.Sprintf("%-10s ", owner)
	if ttl != nil {
		head += string(ttl) + " "
	}
	head = fmt.Sprintf("%-*sIN ", dnscontrolClassColumn-1, head)
	isPadded := bytes.Contains([]byte(head), []byte("  ")) // single spaces are common in other files too
	if _, isStandard := wire.TypeNamed(typ); isStandard || !bytes.HasPrefix(comment, []byte(head)) || !(isPadded || p.aligned) {
		return
	}
	remedy := "geodns has no such type, so replace the record, and delete the line (docs/moving.md)"
	if isAlias(typ) {
		remedy = `remove the ";" to serve the record, or delete the line`
	}
	p.addFinding(Finding{
		Pos: Pos{p.file, line, 1}, Severity: Warning, Rule: "foreign", Remedy: remedy,
		Message: "the " + string(typ) + " record of " + quote(owner) + " is only a comment, as dnscontrol exports it, so it is not served",
	})
}
