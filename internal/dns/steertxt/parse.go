package steertxt

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
)

// maxProblems limits the problems reported per record. Errors and warnings are counted separately.
const maxProblems = 16

// Find returns the offset of item in the first tag with this key that contains it. It also matches
// either half of a pair, such as "lon" in "lon:a.cdn.example." or "3@lon". If item is "" or not
// found, Find returns the offset of the key's first value, or 0 if the key is absent.
func (l TagList) Find(key, item string) int {
	first := -1
	for _, t := range l {
		if t.Key != key {
			continue
		}
		if first < 0 {
			first = t.ValueAt
		}
		if item == "" {
			break
		}
		for _, it := range t.items() {
			for _, part := range append(it.parts(), it) {
				if strings.EqualFold(part.text, item) || sameAddr(part.text, item) {
					return part.at
				}
			}
			left, right, ok := cutAny(it.text, ":@")
			if ok && (strings.EqualFold(left, item) || strings.EqualFold(right, item) || sameAddr(right, item)) {
				return it.at
			}
		}
	}
	return max(first, 0)
}

// String returns the tags in record syntax.
func (l TagList) String() string {
	return strings.Join(lists.Map(l, func(t Tag) string { return t.Key + "=" + encode(t.Value) }), "; ")
}

// Has reports whether the record has a tag.
func (l TagList) Has(key string) bool {
	return slices.ContainsFunc(l, func(t Tag) bool { return t.Key == key })
}

func sameAddr(text, canonical string) bool {
	a, err := netip.ParseAddr(text)
	return err == nil && a.String() == canonical
}

// cutAny is like strings.Cut, but splits at any byte in chars.
func cutAny(text, chars string) (left, right string, ok bool) {
	i := strings.IndexAny(text, chars)
	if i < 0 {
		return text, "", false
	}
	return trim(text[:i]), trim(text[i+1:]), true
}

// item is one element of a comma-separated value.
type item struct {
	text string
	at   int // offset in the record's text
}

// items splits a value at its commas. An empty value has one empty item.
func (t *Tag) items() []item {
	out := make([]item, 0, 1+strings.Count(t.Value, ","))
	at, exact := 0, true
	for part := range strings.SplitSeq(t.Value, ",") {
		it := item{text: trim(part), at: t.ValueAt}
		if exact {
			it.at += at + len(part) - len(strings.TrimLeft(part, blanks))
		}
		out = append(out, it)
		at += len(part) + 1
		// After a decoded %3B or %25, offsets in the value no longer match the text.
		exact = exact && !strings.ContainsAny(part, ";%")
	}
	return out
}

// Failed reports whether problems contains an error, which makes the record unusable.
func Failed(problems []Problem) bool {
	return slices.ContainsFunc(problems, func(p Problem) bool { return !p.Warning })
}

// parser holds the state for parsing one record.
type parser struct {
	text   string
	origin Origin
	record string // record kind, such as "site"
	// version is valid once v= has been read.
	version Version
	// probeType is the type= of a check, if valid.
	probeType CheckType
	must      []string
	all       TagList
	// tags is the usable subset of all, without unknown, empty or wrongly repeated tags.
	tags             TagList
	seen             map[string]bool // key=value pairs parsed so far, to detect duplicates
	problems         []Problem
	errors, warnings int
}

// newParser splits the record into tags. It stops early if v= does not match the record kind.
func newParser(record string, text []byte, o Origin) *parser {
	p := &parser{text: string(text), origin: o, record: record}
	p.all = make(TagList, 0, 1+strings.Count(p.text, "="))
	p.split()
	if !p.readVersion() {
		return p
	}
	p.readMust()
	p.tags = make(TagList, 0, len(p.all))
	docs := docsOf(record)
	seen := make([]int, len(docs))
	for _, t := range p.all {
		at := index(docs, t.Key)
		if at < 0 {
			p.unknown(t, docs)
			continue
		}
		doc := &docs[at]
		seen[at]++
		switch {
		case seen[at] > 1 && !doc.Repeats:
			p.twice(t.At, t.Key, t.Key+"= appears twice", "remove the duplicate")
		case t.Value == "" && !doc.Bare:
			p.missingTag(t.At, t.Key, t.Key+"= has no value", "use "+doc.Example+" (values: "+doc.Values+"), or remove the tag")
		case listed(doc) && strings.Contains(t.Value, ","):
			p.bad(&t, t.Key+"="+quote(t.Value)+" has several values", "use one "+t.Key+"= for each, separated by \";\"")
		default:
			p.tags = append(p.tags, t)
		}
	}
	for i := range docs {
		if doc := &docs[i]; doc.Required && seen[i] == 0 {
			p.missingTag(0, doc.Tag, "the _"+record+" record has no "+doc.Tag+"=", "add "+doc.Example+" (values: "+doc.Values+")")
		}
	}
	return p
}

// listed reports whether a comma in this tag means that the user wrote a list instead of repeating
// the tag.
func listed(doc *TagDoc) bool {
	switch doc.Tag {
	case "answer", "header", "cname", "check-path":
		return false
	}
	return doc.Repeats
}

// done returns the problems sorted by position.
func (p *parser) done() []Problem {
	slices.SortStableFunc(p.problems, func(a, b Problem) int { return cmp.Compare(a.At, b.At) })
	return p.problems
}

func (p *parser) add(warning bool, rule string, at int, tag, text, remedy string) {
	n := &p.errors
	if warning {
		n = &p.warnings
	}
	if *n++; *n > maxProblems {
		return
	}
	p.problems = append(p.problems, Problem{At: min(at, len(p.text)), Tag: tag, Rule: rule, Text: text, Remedy: remedy, Warning: warning})
}

// fail reports an invalid value.
func (p *parser) fail(at int, tag, text, remedy string) {
	p.add(false, RuleValue, at, tag, text, remedy)
}

// bad reports that a tag's whole value is invalid.
func (p *parser) bad(t *Tag, text, remedy string) { p.fail(t.ValueAt, t.Key, text, remedy) }

// twice reports a duplicate tag or value.
func (p *parser) twice(at int, tag, text, remedy string) {
	p.add(false, RuleTwice, at, tag, text, remedy)
}

func (p *parser) missingTag(at int, tag, text, remedy string) {
	p.add(false, RuleMissing, at, tag, text, remedy)
}

// clash reports a tag that conflicts with others.
func (p *parser) clash(at int, tag, text, remedy string) {
	p.add(false, RuleTogether, at, tag, text, remedy)
}

// warn reports a suspicious value.
func (p *parser) warn(rule string, t *Tag, text, remedy string) {
	p.add(true, rule, t.ValueAt, t.Key, text, remedy)
}

const blanks = " \t"

func trim(s string) string { return strings.Trim(s, blanks) }

// split splits the text at semicolons and skips empty parts.
func (p *parser) split() {
	at := 0
	for part := range strings.SplitSeq(p.text, ";") {
		key, value, ok := strings.Cut(part, "=")
		t := Tag{Key: strings.ToLower(trim(key)), At: at + indent(key)}
		t.ValueAt = t.At
		if ok {
			t.Value = decode(trim(value))
			t.ValueAt = at + len(key) + 1 + indent(value)
		}
		at += len(part) + 1
		if !ok && t.Key == "" {
			continue
		}
		if isKey(t.Key) {
			p.all = append(p.all, t)
			continue
		}
		if odd, ok := humanize.FindTypography(key); ok {
			p.fail(t.At, "", "the tag "+quote(t.Key)+" contains "+odd.Found, odd.Remedy)
			continue
		}
		p.fail(t.At, "", quote(t.Key)+" is not a valid tag", `use key=value pairs separated by ";", and escape a ";" in a value as %3B`)
	}
}

// indent counts leading blanks. It returns 0 if s is entirely blank.
func indent(s string) int {
	rest := strings.TrimLeft(s, blanks)
	if rest == "" {
		return 0
	}
	return len(s) - len(rest)
}

func isKey(s string) bool { return s != "" && len(s) <= 63 && alphanumeric(s, "-") }

// alphanumeric reports whether s has only ASCII letters, digits and the extra characters.
func alphanumeric(s, extra string) bool {
	for _, c := range []byte(s) {
		if !letter(c) && !digit(c) && strings.IndexByte(extra, c) < 0 {
			return false
		}
	}
	return true
}

func letter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }
func digit(c byte) bool  { return '0' <= c && c <= '9' }

var (
	decoder = strings.NewReplacer("%3B", ";", "%3b", ";", "%25", "%")
	encoder = strings.NewReplacer(";", "%3B", "%3B", "%253B", "%3b", "%253b", "%25", "%2525")
)

// decode unescapes %3B and %25. Any other % is literal, so floor=50% and path=/a%20b need no
// escaping.
func decode(value string) string {
	if !strings.Contains(value, "%3") && !strings.Contains(value, "%25") {
		return value
	}
	return decoder.Replace(value)
}

// encode is the inverse of decode.
func encode(value string) string {
	if !strings.ContainsAny(value, ";%") {
		return value
	}
	return encoder.Replace(value)
}

// readVersion reports whether v= matches the expected record kind. A mismatch suppresses all other
// problems.
func (p *parser) readVersion() bool {
	for v := range newest(p.record) + 1 {
		if len(p.all) > 0 && p.all[0].Key == "v" && p.all[0].Value == v.tag(p.record) {
			p.version = v
			return true
		}
	}
	want := "v=" + p.meantVersion().tag(p.record)
	p.problems, p.errors = p.problems[:0], 0
	i := slices.IndexFunc(p.all, func(t Tag) bool { return t.Key == "v" })
	first, _, _ := strings.Cut(p.text, ";")
	switch odd, ok := humanize.FindTypography(first); {
	case ok:
		p.add(false, RuleVersion, odd.At, "v", "the record contains "+odd.Found, odd.Remedy)
	case i < 0:
		p.add(false, RuleVersion, indent(p.text), "v", "the record does not begin with "+want,
			"add "+want+" as the first tag"+p.andCheck()+", or move the record out of the _"+p.record+" subtree")
	case i > 0:
		p.add(false, RuleVersion, p.all[i].At, "v", "v= is not the first tag", "begin the record with "+want)
	default:
		p.wrongVersion(&p.all[0], want)
	}
	return false
}

// meantVersion returns the version for the remedy of a wrong v=. A remedy must not change the defaults of
// a record that names its version.
func (p *parser) meantVersion() Version {
	if strings.Contains(strings.ToLower(p.text), Version1.tag(p.record)) {
		return Version1
	}
	return newest(p.record)
}

// andCheck returns the rest of the remedy for a policy that also lacks the check= that its version needs.
func (p *parser) andCheck() string {
	if p.record != steer || p.all.Has("check") || !p.meantVersion().defaults().needsCheck {
		return ""
	}
	return " and a check such as check=http"
}

func (p *parser) wrongVersion(v *Tag, want string) {
	bad := func(text, remedy string) { p.add(false, RuleVersion, v.ValueAt, v.Key, text, remedy) }
	name := strings.TrimRight(v.Value, "0123456789")
	switch rest, ok := strings.CutPrefix(v.Value, strings.TrimPrefix(want, "v=")); {
	case ok && !digit(rest[0]) && strings.ContainsAny(rest, " ="):
		bad("missing \";\" after "+want, "separate tags with \";\"")
	case name == p.record && name != v.Value:
		remedy := "use " + want + ", or upgrade geodns"
		if v.Value == newest(steer).tag(p.record) { // the author expects one version for all kinds of records
			remedy = "use " + want + ", which also goes with v=" + newest(steer).tag(steer)
		}
		bad("version "+quote(v.Value[len(name):])+" of _"+p.record+" records is not supported", remedy)
	case name != p.record && len(docsOf(name)) > 0:
		bad("this is a _"+name+" record in the _"+p.record+" subtree",
			"move the record to the _"+name+" subtree, or change its first tag to "+want)
	default:
		bad(quote(v.Value)+" is not a valid version for a _"+p.record+" record", "begin the record with "+want)
	}
}

// readMust parses must=. It runs first because must= determines whether an unknown tag is an error.
func (p *parser) readMust() {
	const most = 64 // limits the cost of the loop below
	i := slices.IndexFunc(p.all, func(t Tag) bool { return t.Key == "must" && t.Value != "" })
	if i < 0 {
		return
	}
	items := p.all[i].items()
	if len(items) > most {
		p.bad(&p.all[i], fmt.Sprintf("must= lists %d tags", len(items)), fmt.Sprintf("list at most %d", most))
		return
	}
	docs := docsOf(p.record)
	for _, it := range items {
		key := strings.ToLower(it.text)
		has := p.all.Has(key)
		switch {
		case !isKey(key):
			p.fail(it.at, "must", quote(it.text)+" is not a valid tag name", "list tag names separated by commas")
			continue
		case slices.Contains(p.must, key):
			p.twice(it.at, "must", key+" is listed twice", "remove the duplicate")
			continue
		case find(docs, key) == nil && !has:
			p.add(p.origin.Lenient, RuleUnknownTag, it.at, "must", "unknown tag "+key+"= in _"+p.record+" records", suggest(key, docs))
		case !has:
			p.add(true, RuleNoEffect, it.at, "must", "must= lists "+key+"=, which the record does not have",
				"add the tag, or remove it from must=")
		}
		p.must = append(p.must, key)
	}
}

func (p *parser) unknown(t Tag, docs []TagDoc) {
	switch {
	case slices.Contains(p.must, t.Key):
		p.add(false, RuleUnknownTag, t.At, t.Key, "unknown tag "+t.Key+"= in _"+p.record+" records is required by must=",
			suggest(t.Key, docs))
	case p.origin.Lenient:
		p.add(true, RuleUnknownTag, t.At, t.Key, "unknown tag "+t.Key+"= is ignored",
			"use a geodns version that supports it, or remove the tag")
	case p.errors >= maxProblems:
	default:
		p.add(false, RuleUnknownTag, t.At, t.Key, "unknown tag "+t.Key+"= in _"+p.record+" records", suggest(t.Key, docs))
	}
}

// docsByRecord holds the tags of each record kind.
var docsByRecord = func() map[string][]TagDoc {
	docs := map[string][]TagDoc{}
	for _, d := range tagDocs {
		docs[d.Record] = append(docs[d.Record], d)
	}
	return docs
}()

func docsOf(record string) []TagDoc { return docsByRecord[record] }

func index(docs []TagDoc, key string) int {
	for i := range docs {
		if docs[i].Tag == key {
			return i
		}
	}
	return -1
}

func find(docs []TagDoc, key string) *TagDoc {
	if i := index(docs, key); i >= 0 {
		return &docs[i]
	}
	return nil
}

// suggest returns the remedy for an unknown tag.
func suggest(key string, docs []TagDoc) string {
	keys := lists.Map(docs, func(d TagDoc) string { return d.Tag })
	near := Nearest(key, keys)
	if doc := find(tagDocs, key); doc != nil {
		remedy := key + "= belongs in a _" + doc.Record + " record"
		// answer= and answers= are both tags, and one is a likely typo for the other.
		if near == key+"s" || near+"s" == key {
			remedy += ", or did you mean " + near + "=?"
		}
		return remedy
	}
	if near != "" {
		return "did you mean " + near + "=?"
	}
	return `remove the tag (a ";" in a value must be escaped as %3B); valid tags are ` + strings.Join(keys, ", ")
}

// quote truncates and quotes a value for a message.
func quote(s string) string {
	const most = 40
	if len(s) > most {
		return strconv.QuoteToASCII(s[:most]) + fmt.Sprintf(" (and %d more)", len(s)-most)
	}
	return strconv.QuoteToASCII(s)
}
