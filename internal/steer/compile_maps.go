package steer

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"hash"
	"strconv"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
	"geodns/internal/steer/ranking"
)

// Problems with maps and pools. RuleOnly is a warning that needs Options.Advise.
const (
	RuleNodeUnknown   = "steer-node-unknown"
	RuleMapUnknown    = "steer-map-unknown"
	RuleSelectorTwice = "steer-selector-twice"
	RuleOnly          = "steer-only"
)

// mapReader collects the records of one map.
type mapReader struct {
	*ranking.Map
	c      *compiler
	own    bool           // problems are reported
	orders map[string]int // by text
	sum    hash.Hash      // of the records so far
}

// declareMaps parses the map records among the RRsets below _map.
func (c *compiler) declareMaps(d *declared, sets []raw, own bool) {
	readers := map[string]*mapReader{}
	for i := range sets {
		r := &sets[i]
		head, _ := r.subtree()
		_, top := splitTop(head) // the label next to _map names the map, and has its length in front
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
				// Records are numbered from 1, so that 0 can mean none.
				m := &ranking.Map{
					Records: make([]ranking.MapRecord, 1), Sites: map[string]uint32{}, Selectors: map[ranking.Selector]uint32{},
				}
				readers[top] = &mapReader{Map: m, c: c, own: own, orders: map[string]int{}, sum: sha256.New()}
				d.maps[top[1:]] = newItem(top[1:], wire.NameString(d.apex), r.owner, data, m)
			}
			readers[top].read(r, data, d.apex)
		}
	}
	for _, m := range sorted(d.maps) {
		top := string(rune(len(m.label))) + m.label // with its length in front, as above
		readers[top].finish()
	}
}

// read adds one record to the map.
func (m *mapReader) read(r *raw, data, apex []byte) {
	text, _ := wire.JoinText(data)
	spec, problems := steertxt.ParseMap(text, steertxt.Origin{Apex: apex, Lenient: m.c.o.Lenient})
	if !m.c.parsed(r, data, problems, m.own) {
		m.Invalid = true
		// The mistake may be in only= itself.
		m.Confines = m.Confines || bytes.Contains(bytes.ToLower(text), []byte("only"))
		return
	}
	n := uint32(len(m.Records))
	// A Ranking can outlive the zone, so it must not refer to the zone's memory.
	m.Records = append(m.Records, ranking.MapRecord{Owner: r.owner, Data: bytes.Clone(data), Order: m.order(&spec, n)})
	m.sum.Write(wire.AppendRecord(nil, data))
	m.Confines = m.Confines || spec.Only
	if spec.IsDefault() {
		if m.Fallback != 0 {
			m.twice(n, m.Fallback, "", "")
		}
		m.Fallback = n
	}
	for _, p := range spec.Nets {
		f := FamilyOfAddr(p.Addr())
		m.Nets[f] = append(m.Nets[f], place.Network{First: place.KeyOf(p.Addr()), Place: n, Line: n, Bits: uint8(p.Bits())})
	}
	m.claimSelectors(n, &spec)
}

// groupRanks holds the class of each value of group=.
var groupRanks = map[string]ranking.Rank{"EU": ranking.ByEU, "EEA": ranking.ByEEA}

// claimSelectors assigns all selectors other than net= to record n.
func (m *mapReader) claimSelectors(n uint32, spec *steertxt.Map) {
	for _, asn := range spec.ASNs {
		m.claim(n, ranking.Selector{Class: ranking.ByASN, ASN: asn})
	}
	for _, code := range spec.Subdivisions {
		m.claim(n, ranking.Selector{Class: ranking.BySubdivision, Name: code[:2], Subdivision: code[3:]})
	}
	for _, code := range spec.Countries {
		m.claim(n, ranking.Selector{Class: ranking.ByCountry, Name: code})
	}
	for _, group := range spec.Groups {
		for _, code := range country.Members(group) {
			if !m.claim(n, ranking.Selector{Class: groupRanks[group], Name: code}) {
				break // report a repeated group once, and not for each country
			}
		}
	}
	for _, code := range spec.Continents {
		m.claim(n, ranking.Selector{Class: ranking.ByContinent, Name: code})
	}
}

// order returns the index of record n's order, adding it if it is new.
func (m *mapReader) order(spec *steertxt.Map, n uint32) int {
	key := strings.Join(spec.Order, ",") + " " + strconv.FormatBool(spec.Only)
	if i, ok := m.orders[key]; ok {
		return i
	}
	m.orders[key] = len(m.Map.Orders)
	m.Map.Orders = append(m.Map.Orders, ranking.MapOrder{Steps: spec.Order, Only: spec.Only})
	for _, site := range ranking.SitesIn(spec.Order) {
		m.Sites[site] = cmp.Or(m.Sites[site], n)
	}
	return m.orders[key]
}

// claim assigns a selector to record n, and reports whether it was free.
func (m *mapReader) claim(n uint32, w ranking.Selector) bool {
	if first := m.Selectors[w]; first != 0 {
		tag, value := w.Tag()
		m.twice(n, first, tag, value)
		return false
	}
	m.Selectors[w] = n
	return true
}

// twice reports that two records have the same selector, or both none if tag is empty.
func (m *mapReader) twice(n, first uint32, tag, value string) {
	m.Invalid = true
	m.c.badDeclaration = m.c.badDeclaration || m.own
	if !m.own || len(m.c.problems) > maxMapProblems {
		return
	}
	text := tag + "=" + value + " is already in " + m.Describe(first)
	remedy := "remove it from one of the records"
	if tag == "" {
		text = "the map has two records without a selector: this one and " + m.Describe(first)
		remedy = "add a selector such as country=, or remove one of the records"
	}
	m.c.mapProblem(m.Map, n, RuleSelectorTwice, tag, value, text, remedy, false)
}

// maxMapProblems limits the findings about selectors, since a map may have a great many.
const maxMapProblems = 100

// mapProblem reports a problem at a tag of a map's record.
func (c *compiler) mapProblem(m *ranking.Map, n uint32, rule, tag, value, text, remedy string, warning bool) {
	r := &m.Records[n]
	record, _ := wire.JoinText(r.Data)
	spec, _ := steertxt.ParseMap(record, steertxt.Origin{Lenient: true})
	c.problem(rule, r.Owner, r.Data, spec.Tags.Find(tag, value), text, remedy, warning)
}

// finish indexes the networks.
func (m *mapReader) finish() {
	m.Digest = [sha256.Size]byte(m.sum.Sum(nil))
	for f, list := range m.Nets {
		place.SortNetworks(list)
		for i := 1; i < len(list); i++ {
			if a, b := &list[i-1], &list[i]; a.First == b.First && a.Bits == b.Bits {
				m.twice(b.Place, a.Place, "net", ranking.PrefixOf(b, f).String())
			}
		}
	}
	if len(m.Nets[V4])+len(m.Nets[V6]) > 0 {
		m.NetView = place.NetworkView(m.Nets[V4], m.Nets[V6])
	}
}
