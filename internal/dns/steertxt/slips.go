package steertxt

import (
	"slices"
	"strings"
	"unicode/utf8"

	"geodns/internal/base/humanize"
)

// slips looks for typing mistakes in tags. blank walks the fields of an unused record of the same
// kind.
func (p *parser) slips(blank func(*walker)) {
	docs := docsOf(p.record)
	for i := range p.all {
		if t := &p.all[i]; len(p.tags) > 0 && find(docs, t.Key) != nil {
			p.slip(t, blank)
		}
	}
}

// slip reports a tag that has swallowed the next one, or has a typographic character. This replaces
// any errors about the value, whose remedies would mislead.
func (p *parser) slip(t *Tag, blank func(*walker)) {
	if !strings.ContainsFunc(t.Value, func(r rune) bool { return r == '=' || r >= utf8.RuneSelf }) {
		return
	}
	raw, _, _ := strings.Cut(p.text[t.ValueAt:], ";")
	about := func(x Problem) bool { return x.Rule == RuleValue && x.At >= t.ValueAt && x.At <= t.ValueAt+len(raw) }
	failed := slices.ContainsFunc(p.problems, about)
	var rule, text, remedy string
	at := 0
	odd, typographic := humanize.FindTypography(t.Value)
	onlyDisplayed := p.record == site && t.Key == "name"
	harmless := !failed && (odd.Prose || onlyDisplayed)
	if typographic && !harmless {
		rule = RuleTypography
		at = odd.At
		text = t.Key + "= contains " + odd.Found
		remedy = odd.Remedy
	} else if next, ok := p.swallowed(t, failed, blank); ok {
		rule = RuleSemicolon
		at = next.At
		text = `missing ";" before ` + next.Key + "=, so it is read as part of " + t.Key + "="
		remedy = `separate the tags with ";" (strings are joined without a separator)`
	} else {
		return
	}
	if failed {
		rule = RuleValue
		p.problems = slices.DeleteFunc(p.problems, about)
		p.errors = min(p.errors, maxProblems) - 1 // make room, so that the record still fails
	}
	p.add(!failed, rule, t.ValueAt+at, t.Key, text, remedy)
}

// swallowed returns the first tag inside t's value, with At relative to that value. Free text may
// contain "=", so unless the value is known to be invalid, the inner tag must be valid here.
func (p *parser) swallowed(t *Tag, invalid bool, blank func(*walker)) (Tag, bool) {
	const most = 16 // limits the cost for long values
	var inner []Tag
	docs := docsOf(p.record)
	for eq := 0; eq < len(t.Value) && len(inner) < most; eq++ {
		if t.Value[eq] != '=' {
			continue
		}
		head, key := strings.TrimRight(t.Value[:eq], blanks), ""
		for i := range docs[1:] { // v= can only come first
			if k := docs[1+i].Tag; len(k) > len(key) && len(k) < len(head) && strings.EqualFold(head[len(head)-len(k):], k) {
				key = k
			}
		}
		// In /health?type=full, the "=" belongs to a query parameter.
		param := strings.LastIndexAny(head, "?&")
		if key != "" && (param < 0 || strings.Contains(head[param:], "=")) {
			inner = append(inner, Tag{Key: key, At: len(head) - len(key), ValueAt: eq + 1})
		}
	}
	for i, in := range inner {
		end := len(t.Value)
		if i+1 < len(inner) {
			end = inner[i+1].At
		}
		in.Value = strings.Trim(t.Value[in.ValueAt:end], " \t,")
		if invalid || p.accepts(in, blank) {
			return in, true
		}
	}
	return Tag{}, false
}

// accepts reports whether t would be a valid addition to the record.
func (p *parser) accepts(t Tag, fields func(*walker)) bool {
	if t.Value == "" || (p.tag(t.Key) != nil && !find(docsOf(p.record), t.Key).Repeats) {
		return false
	}
	if types := typesWith(t.Key); p.record == check && types != nil && !slices.Contains(types, p.probeType) {
		return false
	}
	trial := parser{origin: p.origin, record: p.record, tags: TagList{t}}
	trial.read(fields)
	return trial.errors == 0
}
