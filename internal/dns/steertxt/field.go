package steertxt

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
)

// walker visits the fields of a record, either to parse one tag or to format all. Each record kind visits its fields
// in the same order as Tags. A list of fields would need two closures on the heap for each.
type walker struct {
	p    *parser
	tag  *Tag // the tag to parse, or nil to format
	text []byte
}

// field maps a tag to a struct field. read parses the tag, and is nil if that is done separately. values formats it,
// returning nothing for the default value.
func (w *walker) field(key string, read func(p *parser, t *Tag), values func() []string) {
	if w.tag != nil {
		if w.tag.Key == key && read != nil {
			read(w.p, w.tag)
		}
		return
	}
	for _, v := range values() {
		w.text = append(append(w.text, "; "...), key...)
		if v != "" {
			w.text = append(append(w.text, '='), encode(v)...)
		}
	}
}

// read parses the record's tags into fields.
func (p *parser) read(fields func(*walker)) {
	w := &walker{p: p}
	for i := range p.tags {
		w.tag = &p.tags[i]
		fields(w)
	}
}

// format returns the canonical form of a record, with absolute names and without default or unknown
// tags. Parsing it yields the same value.
func format(version string, fields func(*walker), must []string) string {
	const usualLength = 96
	w := &walker{text: append(append(make([]byte, 0, usualLength), "v="...), version...)}
	fields(w)
	w.field("must", nil, func() []string { return joined(must) })
	return string(w.text)
}

// valueIf returns a list containing value if cond is true, and nil otherwise.
func valueIf(cond bool, value string) []string {
	if !cond {
		return nil
	}
	return []string{value}
}

// joined returns a list as one comma-separated value.
func joined(list []string) []string { return valueIf(len(list) > 0, strings.Join(list, ",")) }

func yesField(w *walker, key string, v *bool) {
	w.field(key, func(p *parser, t *Tag) { *v = p.yes(t) }, func() []string { return valueIf(*v, "yes") })
}

// eitherField declares a tag with two values. v is set for the one that is not the default.
func eitherField(w *walker, key string, v *bool, standard, other string) {
	w.field(key, func(p *parser, t *Tag) {
		found, _ := p.word(t, standard, other)
		*v = found == other
	}, func() []string { return valueIf(*v, other) })
}

func nameField(w *walker, key string, v *wire.Domain) {
	w.field(key, func(p *parser, t *Tag) { *v, _ = p.name(key, item{t.Value, t.ValueAt}) }, func() []string { return nameValue(*v) })
}

func numberField[T int | uint16 | uint64](w *walker, key string, v *T, low, high uint64, standard T) {
	w.field(key, func(p *parser, t *Tag) {
		if n, ok := p.number(t, low, high); ok {
			*v = T(n)
		}
	}, func() []string {
		if *v == standard {
			return nil
		}
		return []string{strconv.FormatUint(uint64(*v), 10)}
	})
}

func durationField(w *walker, key string, v *time.Duration, low, high, standard time.Duration) {
	w.field(key, func(p *parser, t *Tag) {
		if d, ok := p.duration(t, low, high); ok {
			*v = d
		}
	}, func() []string {
		if *v == standard {
			return nil
		}
		return []string{durationText(*v)}
	})
}

// wordField declares a tag whose value is one of words. The first word is the default.
func wordField[T ~uint8](w *walker, key string, v *T, words ...string) {
	w.field(key, func(p *parser, t *Tag) {
		found, _ := p.word(t, words...)
		*v = T(max(slices.Index(words, found), 0))
	}, func() []string {
		if *v == 0 || int(*v) >= len(words) {
			return nil
		}
		return []string{words[*v]}
	})
}

func textField(w *walker, key string, v *string) {
	w.field(key, func(p *parser, t *Tag) { *v, _ = p.text255(t) }, func() []string { return valueIf(*v != "", *v) })
}

// hostField declares a tag whose value is a hostname, stored without its trailing dot.
func hostField(w *walker, key string, v *string, standard string) {
	w.field(
		key, func(p *parser, t *Tag) { *v, _ = p.hostname(t) }, func() []string { return valueIf(*v != "" && *v != standard, *v+".") },
	)
}

// reader parses a reference to a site, node, check or address.
type reader func(p *parser, key string, it item) (string, bool)

func labelField(w *walker, key string, v *string, read reader) {
	w.field(
		key, func(p *parser, t *Tag) { *v, _ = read(p, key, item{t.Value, t.ValueAt}) }, func() []string { return valueIf(*v != "", *v) },
	)
}

func labelsField(w *walker, key string, v *[]string, read reader) {
	w.field(key, func(p *parser, t *Tag) { *v = p.labels(t, read) }, func() []string { return joined(*v) })
}

// eachField declares a repeatable tag with one value per occurrence.
func eachField[V any](w *walker, key string, v *[]V, read func(*parser, *Tag) (V, bool), text func(V) string) {
	w.field(key, func(p *parser, t *Tag) {
		if one, ok := read(p, t); ok && p.once(t, text(one), t.Key+"="+t.Value+" appears twice", "remove the duplicate") {
			*v = append(*v, one)
		}
	}, func() []string { return lists.Map(*v, text) })
}

// once reports an error and returns false if value already appeared under the same key.
func (p *parser) once(t *Tag, value, text, remedy string) bool {
	const few = 8
	if len(p.tags) <= few && !slices.ContainsFunc(p.tags, func(o Tag) bool { return o.Key == t.Key && o.At != t.At }) {
		return true // the key appears only once
	}
	key := t.Key + "=" + value
	if p.seen[key] {
		p.twice(t.ValueAt, t.Key, text, remedy)
		return false
	}
	if p.seen == nil {
		p.seen = map[string]bool{}
	}
	p.seen[key] = true
	return true
}

func itself(s string) string { return s }
