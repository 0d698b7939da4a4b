package steer

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"hash"
	"net/netip"
	"strconv"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
)

// Problems with maps and pools. RuleOnly is a warning that needs Options.Advise.
const (
	RuleNodeUnknown   = "steer-node-unknown"
	RuleMapUnknown    = "steer-map-unknown"
	RuleSelectorTwice = "steer-selector-twice"
	RuleOnly          = "steer-only"
)

// siteMap is a parsed map: it gives each client a record, and each record an order of site labels.
// It is immutable, and independent of policies and geolocation data.
type siteMap struct {
	// records[0] is unused, so that record number 0 means no match.
	records []mapRecord
	orders  []mapOrder // without duplicates
	// sites gives the number of the first record that lists each site.
	sites map[string]uint32

	words    map[word]uint32
	nets     [families][]place.Network // sorted; Place is a record number
	netView  *place.View               // nil if there is no net=
	fallback uint32                    // the record without a selector

	confines bool // some record has only=yes
	invalid  bool
	digest   [sha256.Size]byte
}

type mapRecord struct {
	owner, data []byte
	order       int // index in siteMap.orders
}

type mapOrder struct {
	steps []string
	only  bool
}

// Word classes that only maps use.
const (
	byEU = byCountry + 1 + iota
	byEEA
)

// mapReader collects the records of one map.
type mapReader struct {
	*siteMap
	c      *compiler
	own    bool           // problems are reported
	orders map[string]int // by text
	parser steertxt.MapParser
	sum    hash.Hash // of the records so far
}

// declareMaps parses the map records among the RRsets below _map.
func (c *compiler) declareMaps(d *declared, sets []raw, own bool) {
	readers := map[string]*mapReader{}
	for i := range sets {
		r := &sets[i]
		head, _ := r.subtree()
		_, top := splitTop(head)
		for data := range wire.Records(r.records) {
			switch {
			case !steertxt.IsMapRecord(r.owner[:r.rel], r.typ, data):
				continue
			case top == "":
				if own {
					c.problem(RuleName, r.owner, data, 0, "the map has no name", "rename the record to NAME._map", false)
				}
				continue
			case readers[top] == nil:
				m := &siteMap{records: make([]mapRecord, 1), sites: map[string]uint32{}, words: map[word]uint32{}}
				readers[top] = &mapReader{siteMap: m, c: c, own: own, orders: map[string]int{}, sum: sha256.New()}
				d.maps[top[1:]] = &item[*siteMap]{top[1:], wire.NameString(d.apex), r.owner, data, m, -1, 0}
			}
			readers[top].read(r, data, d.apex)
		}
	}
	for _, m := range sorted(d.maps) {
		readers[string(rune(len(m.label)))+m.label].finish()
	}
}

func (m *mapReader) read(r *raw, data, apex []byte) {
	text, _ := wire.JoinText(data)
	spec, problems := m.parser.Parse(text, steertxt.Origin{Apex: apex, Lenient: m.c.o.Lenient})
	if !m.c.parsed(r, data, problems, m.own) {
		// The mistake may be in only= itself.
		m.invalid, m.confines = true, m.confines || bytes.Contains(bytes.ToLower(text), []byte("only"))
		return
	}
	n := uint32(len(m.records))
	// A Ranking can outlive the zone, so it must not refer to the zone's memory.
	m.records = append(m.records, mapRecord{r.owner, bytes.Clone(data), m.order(&spec, n)})
	m.sum.Write(wire.AppendRecord(nil, data))
	m.confines = m.confines || spec.Only
	if spec.IsDefault() {
		if m.fallback != 0 {
			m.twice(n, m.fallback, "", "")
		}
		m.fallback = n
	}
	for _, p := range spec.Nets {
		f := familyOfAddr(p.Addr())
		m.nets[f] = append(m.nets[f], place.Network{First: place.KeyOf(p.Addr()), Place: n, Line: n, Bits: uint8(p.Bits())})
	}
	for _, asn := range spec.ASNs {
		m.claim(n, word{class: byASN, asn: asn})
	}
	for _, code := range spec.Subdivisions {
		m.claim(n, word{class: bySubdivision, name: code[:2], subdivision: code[3:]})
	}
	for _, code := range spec.Countries {
		m.claim(n, word{class: byCountry, name: code})
	}
	for _, group := range spec.Groups {
		for _, code := range country.Members(group) {
			if !m.claim(n, word{class: map[string]rank{"EU": byEU, "EEA": byEEA}[group], name: code}) {
				break
			}
		}
	}
	for _, code := range spec.Continents {
		m.claim(n, word{class: byContinent, name: code})
	}
}

// order returns the index of record n's order, adding it if it is new.
func (m *mapReader) order(spec *steertxt.Map, n uint32) int {
	key := strings.Join(spec.Order, ",") + " " + strconv.FormatBool(spec.Only)
	if i, ok := m.orders[key]; ok {
		return i
	}
	m.orders[key] = len(m.siteMap.orders)
	m.siteMap.orders = append(m.siteMap.orders, mapOrder{spec.Order, spec.Only})
	for _, site := range sitesIn(spec.Order) {
		m.sites[site] = cmp.Or(m.sites[site], n)
	}
	return m.orders[key]
}

// sitesIn returns all names in the steps of an order=.
func sitesIn(steps []string) []string { return steertxt.Parts(strings.Join(steps, "+")) }

// claim assigns a selector to record n, and reports whether it was free.
func (m *mapReader) claim(n uint32, w word) bool {
	if first := m.words[w]; first != 0 {
		tag, value := w.selector()
		m.twice(n, first, tag, value)
		return false
	}
	m.words[w] = n
	return true
}

// twice reports that two records have the same selector, or both none if tag is empty.
func (m *mapReader) twice(n, first uint32, tag, value string) {
	m.invalid, m.c.badDeclaration = true, m.c.badDeclaration || m.own
	if !m.own || len(m.c.problems) > maxMapProblems {
		return
	}
	text, remedy := tag+"="+value+" is already in "+m.describe(first), "remove it from one of the records"
	if tag == "" {
		text, remedy = "the map has two records without a selector: this one and "+m.describe(first), "add a selector such as country=, or remove one of the records"
	}
	m.c.mapProblem(m.siteMap, n, RuleSelectorTwice, tag, value, text, remedy, false)
}

// maxMapProblems limits the findings about selectors, since a map may have a great many.
const maxMapProblems = 100

// mapProblem reports a problem at a tag of a map's record.
func (c *compiler) mapProblem(m *siteMap, n uint32, rule, tag, value, text, remedy string, warning bool) {
	r := &m.records[n]
	record, _ := wire.JoinText(r.data)
	spec, _ := steertxt.ParseMap(record, steertxt.Origin{Lenient: true})
	c.problem(rule, r.owner, r.data, spec.Tags.Find(tag, value), text, remedy, warning)
}

// describe names a record for messages.
func (m *siteMap) describe(n uint32) string {
	return "the record with order=" + strings.Join(m.orderOf(n).steps, ",") + " at " + wire.NameString(m.records[n].owner)
}

func (m *siteMap) orderOf(n uint32) *mapOrder { return &m.orders[m.records[n].order] }

// finish indexes the networks.
func (m *mapReader) finish() {
	m.digest = [sha256.Size]byte(m.sum.Sum(nil))
	for f, list := range m.nets {
		place.SortNetworks(list)
		for i := 1; i < len(list); i++ {
			if a, b := &list[i-1], &list[i]; a.First == b.First && a.Bits == b.Bits {
				m.twice(b.Place, a.Place, "net", prefixOf(b, Family(f)).String())
			}
		}
	}
	if len(m.nets[V4])+len(m.nets[V6]) > 0 {
		m.netView = place.NetworkView(m.nets[V4], m.nets[V6])
	}
}

func prefixOf(n *place.Network, f Family) netip.Prefix {
	return netip.PrefixFrom(n.First.Addr(f == V4), int(n.Bits))
}

// selector returns the tag and value of a map record that a word stands for.
func (w word) selector() (tag, value string) {
	switch w.class {
	case byASN:
		return "asn", fmt.Sprint(w.asn)
	case bySubdivision:
		return "subdivision", w.name + "-" + w.subdivision
	case byEU:
		return "group", "EU"
	case byEEA:
		return "group", "EEA"
	case byContinent:
		return "continent", w.name
	}
	return "country", w.name
}

// matches calls yield for each selector that matches a place, most specific first.
func (m *siteMap) matches(p *place.Place, yield func(w word, record uint32) bool) {
	try := func(w word) bool { n := m.words[w]; return n == 0 || yield(w, n) }
	if !try(word{class: byASN, asn: p.ASN}) {
		return
	}
	for levels := cmp.Or(p.Levels, p.Subdivision); levels != ""; {
		at := strings.LastIndexByte(levels, ' ')
		if !try(word{class: bySubdivision, name: p.Country, subdivision: levels[at+1:]}) {
			return
		}
		levels = levels[:max(at, 0)]
	}
	for _, class := range [...]rank{byCountry, byEU, byEEA} {
		if !try(word{class: class, name: p.Country}) {
			return
		}
	}
	try(word{class: byContinent, name: p.Continent})
}

// match returns the record for a place that no net= covers, or 0. by is zero for the fallback.
func (m *siteMap) match(p *place.Place) (record uint32, by word) {
	record = m.fallback
	m.matches(p, func(w word, n uint32) bool { record, by = n, w; return false })
	return record, by
}
