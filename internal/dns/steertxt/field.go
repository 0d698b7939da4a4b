package steertxt

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
)

// field maps a tag to a struct field. read parses the tag. values formats it, returning nothing for
// the default value. Each record kind lists its fields in the same order as Tags.
type field struct {
	key    string
	read   func(p *parser, t *Tag) // nil if the tag is parsed separately
	values func() []string
}

// read parses the record's tags into fields.
func (p *parser) read(fields []field) {
	for i := range p.tags {
		t := &p.tags[i]
		at := slices.IndexFunc(fields, func(f field) bool { return f.key == t.Key })
		if at >= 0 && fields[at].read != nil {
			fields[at].read(p, t)
		}
	}
}

// format returns the canonical form of a record, with absolute names and without default or unknown
// tags. Parsing it yields the same value.
func format(version string, fields []field, must []string) string {
	text := "v=" + version
	for _, f := range append(fields, field{key: "must", values: func() []string { return joined(must) }}) {
		for _, v := range f.values() {
			text += "; " + f.key
			if v != "" {
				text += "=" + encode(v)
			}
		}
	}
	return text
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

func yesField(key string, v *bool) field {
	return field{key, func(p *parser, t *Tag) { *v = p.yes(t) }, func() []string { return valueIf(*v, "yes") }}
}

// eitherField declares a tag with two values. v is set for the one that is not the default.
func eitherField(key string, v *bool, standard, other string) field {
	return field{key, func(p *parser, t *Tag) {
		w, _ := p.word(t, standard, other)
		*v = w == other
	}, func() []string { return valueIf(*v, other) }}
}

func nameField(key string, v *wire.Domain) field {
	return field{key, func(p *parser, t *Tag) { *v, _ = p.name(key, item{t.Value, t.ValueAt}) }, func() []string { return nameValue(*v) }}
}

func numberField[T int | uint16 | uint64](key string, v *T, low, high uint64, standard T) field {
	return field{key, func(p *parser, t *Tag) {
		if n, ok := p.number(t, low, high); ok {
			*v = T(n)
		}
	}, func() []string { return valueIf(*v != standard, strconv.FormatUint(uint64(*v), 10)) }}
}

func durationField(key string, v *time.Duration, low, high, standard time.Duration) field {
	return field{key, func(p *parser, t *Tag) {
		if d, ok := p.duration(t, low, high); ok {
			*v = d
		}
	}, func() []string { return valueIf(*v != standard, durationText(*v)) }}
}

// wordField declares a tag whose value is one of words. The first word is the default.
func wordField[T ~uint8](key string, v *T, words ...string) field {
	return field{key, func(p *parser, t *Tag) {
		w, _ := p.word(t, words...)
		*v = T(max(slices.Index(words, w), 0))
	}, func() []string {
		if *v == 0 || int(*v) >= len(words) {
			return nil
		}
		return words[*v : *v+1]
	}}
}

func textField(key string, v *string) field {
	return field{key, func(p *parser, t *Tag) { *v, _ = p.text255(t) }, func() []string { return valueIf(*v != "", *v) }}
}

// hostField declares a tag whose value is a hostname, stored without its trailing dot.
func hostField(key string, v *string, standard string) field {
	return field{
		key, func(p *parser, t *Tag) { *v, _ = p.hostname(t) }, func() []string { return valueIf(*v != "" && *v != standard, *v+".") },
	}
}

// reader parses a reference to a site, node, check or address.
type reader func(p *parser, key string, it item) (string, bool)

func labelField(key string, v *string, read reader) field {
	return field{
		key, func(p *parser, t *Tag) { *v, _ = read(p, key, item{t.Value, t.ValueAt}) }, func() []string { return valueIf(*v != "", *v) },
	}
}

func labelsField(key string, v *[]string, read reader) field {
	return field{key, func(p *parser, t *Tag) { *v = p.labels(t, read) }, func() []string { return joined(*v) }}
}

// eachField declares a repeatable tag with one value per occurrence.
func eachField[V any](key string, v *[]V, read func(*parser, *Tag) (V, bool), text func(V) string) field {
	return field{key, func(p *parser, t *Tag) {
		if one, ok := read(p, t); ok && p.once(t, text(one), t.Key+"="+t.Value+" appears twice", "remove the duplicate") {
			*v = append(*v, one)
		}
	}, func() []string { return lists.Map(*v, text) }}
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
