package steertxt

import (
	"bytes"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/dns/wire"
)

// Map is one record of a map: the order of sites for the clients that its selectors match.
type Map struct {
	// Order lists the steps. Each is a lower-case site label, or several: see Parts.
	Order []string
	// Only is set if sites that Order leaves out are never used.
	Only bool

	Nets         []netip.Prefix
	ASNs         []uint32
	Subdivisions []string // ISO 3166-2, "US-CA"
	Countries    []string // ISO 3166-1 alpha-2, upper case
	Groups       []string // EU or EEA
	Continents   []string

	Must []string
	Tags TagList
}

// ParseMap parses a v=map1 record. The Map is valid only if none of the problems is an error.
func ParseMap(text []byte, o Origin) (Map, []Problem) {
	p := newParser(siteMap, text, o)
	m := Map{Must: p.must, Tags: p.all}
	p.read(m.fields)
	p.slips(func(w *walker) { new(Map).fields(w) })
	if slices.Contains(m.Countries, "EU") && len(m.Groups) == 0 {
		p.add(true, RuleCountry, p.all.Find("country", "EU"), "country",
			"country=EU matches no member state, only European addresses of unknown country",
			"use group=EU for the European Union, or continent=EU for Europe")
	}
	return m, p.done()
}

// String returns the record's text in canonical form.
func (m Map) String() string { return format(Version1.tag(siteMap), m.fields, m.Must) }

func (m *Map) fields(w *walker) {
	labelsField(w, "order", &m.Order, together((*parser).label))
	yesField(w, "only", &m.Only)
	eachField(w, "net", &m.Nets, (*parser).prefix, netip.Prefix.String)
	eachField(w, "asn", &m.ASNs, (*parser).asn, func(n uint32) string { return strconv.FormatUint(uint64(n), 10) })
	eachField(w, "subdivision", &m.Subdivisions, (*parser).subdivision, itself)
	eachField(w, "country", &m.Countries, (*parser).countryTag, itself)
	eachField(w, "group", &m.Groups, func(p *parser, t *Tag) (string, bool) { return p.word(t, "EU", "EEA") }, itself)
	eachField(w, "continent", &m.Continents, (*parser).continent, itself)
}

// IsDefault reports whether the record has no selector. An unknown tag counts as one, because it may
// be a selector of a later release.
func (m *Map) IsDefault() bool {
	return !slices.ContainsFunc(m.Tags, func(t Tag) bool { return !slices.Contains([]string{"v", "order", "only", "must"}, t.Key) })
}

// MapLabel is the label of the subtree that holds maps, in wire form.
const MapLabel = "\x04_map"

// InMaps reports whether a name, relative to the apex, is at or below _map.
func InMaps(rel []byte) bool {
	for len(rel) > len(MapLabel) {
		rel = rel[1+int(rel[0]):]
	}
	return string(rel) == MapLabel
}

// IsMapRecord reports whether a record is part of a map, even if it is invalid or of a later
// version. rel is its owner, relative to the apex. Other data below _map is public.
func IsMapRecord(rel []byte, t wire.Type, data []byte) bool {
	if t != wire.TypeTXT || len(data) == 0 || !InMaps(rel) {
		return false
	}
	text := data[1:min(len(data), 1+int(data[0]))]
	for _, want := range [...]string{"v", "=", siteMap} {
		if text = bytes.TrimLeft(text, blanks); len(text) <= len(want) || !bytes.EqualFold(text[:len(want)], []byte(want)) {
			return false
		}
		text = text[len(want):]
	}
	return digit(text[0])
}

// Parts returns the names in a step of order=: two for "a+b".
func Parts(step string) []string { return strings.Split(step, "+") }

// together extends a reader to steps such as a+b.
func together(read reader) reader {
	return func(p *parser, key string, it item) (string, bool) {
		if !strings.Contains(it.text, "+") {
			return read(p, key, it)
		}
		var names []string
		all := true
		for _, part := range it.parts() {
			name, ok := read(p, key, part)
			names, all = append(names, name), all && ok
		}
		return strings.Join(names, "+"), all
	}
}

// parts splits an item at each "+".
func (it item) parts() (list []item) {
	at := it.at
	for part := range strings.SplitSeq(it.text, "+") {
		list = append(list, item{trim(part), at + indent(part)})
		at += len(part) + 1
	}
	return list
}
