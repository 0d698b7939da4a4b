package ranking

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/geo/netdistance"
	"geodns/internal/geo/place"
)

// Ranked is one site in a client's ranking.
type Ranked struct {
	Site SiteID
	// Step counts from 0. The sites of a step such as a+b have the same.
	Step int
	// Word is the tag that decided the rank, such as country=US, or "" if distance did.
	Word string
	// Mapped is set if a map decided the rank. Word then names the map and its record.
	Mapped bool
	// Route is the route from the client to the site, if both locations are known.
	Route    netdistance.Route
	Measured bool
}

// Explain returns all sites in the order in which they are tried for a client. Maps with the same
// records share a Ranking, so m supplies the map's name; it may be nil.
func (r *Ranking) Explain(m *Mapping, c *Client) []Ranked {
	at, record, _ := r.locate(c)
	match, _ := r.Match(m, c)
	return r.explain(r.Table.Place(at), record, &match)
}

// ExplainAt is like Explain for a client at p that no net= matches.
func (r *Ranking) ExplainAt(m *Mapping, p *place.Place) []Ranked {
	match, _ := m.explain(p, 0, netip.Addr{})
	return r.explain(*p, 0, &match)
}

func (r *Ranking) explain(p place.Place, record uint32, match *MapMatch) []Ranked {
	s := Scratch{place: p}
	order, _ := r.arrange(&s, record, MaxSites)
	ranks, _ := r.rate(nil, &s.place)
	from := r.Net.From(&s.place)
	var out []Ranked
	for i, step := range order {
		for _, id := range r.Mapping.SitesOf(step) {
			site := &r.Sites[id]
			one := Ranked{Site: id, Step: i, Word: wordOf(ranks[id].class(), site, &s.place), Measured: site.Placed && s.place.Located}
			if one.Word == "" && slices.Contains(match.sites, id) {
				one.Mapped = true
				one.Word = "map " + match.Map + ": " + cmp.Or(match.Selector, "default")
			}
			if one.Measured {
				one.Route = from.To(r.Routes[id])
			}
			if !slices.ContainsFunc(out, func(o Ranked) bool { return o.Site == id }) {
				out = append(out, one)
			}
		}
	}
	return out
}

// MapMatch is the record of a map that applies to a client.
type MapMatch struct {
	Map   string // label
	Owner string // the record's full name
	// Selector is the tag that matched, such as country=DE, or "" for the record without one.
	Selector string
	Order    string // the value of order=
	Only     bool

	sites []SiteID
}

// Match returns the record of m that applies to a client, and false if there is none. r and m may be nil.
func (r *Ranking) Match(m *Mapping, c *Client) (match MapMatch, ok bool) {
	if r == nil {
		return match, false
	}
	at, record, _ := r.locate(c)
	return m.explain(new(r.Table.Place(at)), record, c.Addr())
}

// explain returns the record with the net= that contains a, or if that is 0 the one for a place. p
// may be nil.
func (p *Mapping) explain(at *place.Place, record uint32, a netip.Addr) (match MapMatch, ok bool) {
	if p == nil {
		return match, false
	}
	if record != 0 {
		match.Selector = "net=" + p.netOf(record, a).String()
	} else {
		var by Selector
		record, by = p.RecordAt(at)
		if record == 0 {
			return match, false
		}
		if by != (Selector{}) {
			tag, value := by.Tag()
			match.Selector = tag + "=" + value
		}
	}
	order := p.OrderOf(record)
	match.Map = p.Name
	match.Owner = wire.NameString(p.Records[record].Owner)
	match.Order = strings.Join(order.Steps, ",")
	match.Only = order.Only
	match.sites = p.SitesOf(p.Steps[p.Records[record].Order]...)
	return match, true
}

// netOf returns the longest prefix of a record that contains a, or the IPv4 address embedded in it.
func (m *Map) netOf(record uint32, a netip.Addr) (found netip.Prefix) {
	for _, a := range [...]netip.Addr{place.Unwrap(a), a} {
		for prefix, n := range m.Prefixes {
			if n == record && prefix.Contains(a) {
				found = prefix
			}
		}
	}
	return found
}

// wordOf returns the site or policy tag that corresponds to a rank class.
func wordOf(class Rank, site *Site, p *place.Place) string {
	switch class {
	case ByOverride:
		return "the policy's country=" + p.Country
	case BySubdivision, byDistrict:
		return "subdivision=" + site.subdivisionOf(p)
	case ByCountry:
		return "country=" + p.Country
	case ByASN:
		return "asn=" + strconv.FormatUint(uint64(p.ASN), 10)
	case ByContinent:
		return "continent=" + p.Continent
	}
	return ""
}

// subdivisionOf returns the site's narrowest subdivision= that contains p, or "".
func (s *Site) subdivisionOf(p *place.Place) string {
	for _, code := range slices.Backward(p.Subdivisions()) {
		if slices.Contains(s.Subdivisions, p.Country+"-"+code) {
			return p.Country + "-" + code
		}
	}
	return ""
}

// OrderAt returns all steps for a client at p that no net= matches.
func (r *Ranking) OrderAt(p *place.Place, s *Scratch) ([]SiteID, Reach) {
	s.place = *p
	return r.arrange(s, 0, MaxSites)
}

// Best returns the best of the usable sites for p, ignoring a map, and the class of its rank.
func (r *Ranking) Best(p *place.Place, usable func(SiteID) bool) (site SiteID, class Rank) {
	ranks, _ := r.rate(nil, p)
	ranks = slices.DeleteFunc(ranks, func(k Rank) bool { return !usable(k.site()) })
	if len(ranks) == 0 {
		return NoSite, byNothing
	}
	best := slices.Min(ranks)
	return best.site(), best.class()
}
