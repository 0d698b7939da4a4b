package steer

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"
	"strconv"

	"geodns/internal/geo/place"
	"geodns/internal/geo/towns"
)

// This file supports geodns test and geodns diff, and is not on the query path.

// RankingOf returns a rule's ranking, or nil if it has none. Rules with the same sites and map share one.
func RankingOf(r *Rule) *Ranking {
	if r.ranking == nil {
		return nil
	}
	return r.ranking.Load()
}

// NetsOf returns the prefixes of all net= in the rules' maps. Different maps may repeat a prefix.
func NetsOf(rules []*Rule) (list []netip.Prefix) {
	seen := map[*siteMap]bool{}
	for _, r := range rules {
		if r.mapping == nil || seen[r.mapping.siteMap] {
			continue
		}
		seen[r.mapping.siteMap] = true
		for f, nets := range r.mapping.nets {
			for i := range nets {
				list = append(list, prefixOf(&nets[i], Family(f)))
			}
		}
	}
	return list
}

// Confined reports whether only=yes applies to a client.
func (c *Chooser) Confined(r *Ranking, client *Client) bool {
	_, how, _ := r.order(client, &c.scratch)
	return how.only
}

// AppendOrder appends a key for the first depth steps of a client's order of sites. Clients with equal
// keys get the same sites, unless one of them gets a later step.
func (c *Chooser) AppendOrder(key []byte, r *Ranking, client *Client, depth int) []byte {
	order, how, _ := r.order(client, &c.scratch)
	if how.only {
		depth = MaxSites // the whole order decides which sites are left out
	}
	if how.partial && depth > len(order) {
		order, how, _ = r.rest(client, &c.scratch)
	}
	for _, s := range order[:min(depth, len(order))] {
		key = binary.BigEndian.AppendUint16(key, s)
	}
	end := NoSite
	if how.only {
		end--
	}
	return binary.BigEndian.AppendUint16(key, end)
}

// RankOnDemand stops k from precomputing orders, which is wasted on a few questions. Call it before
// k is used.
func (k *Rankings) RankOnDemand() { k.most = 0 }

// AlikePlaces returns, for each place in t, the first one in the same country and continent for which
// all the rules rank their sites alike. Places from the own networks stay apart.
func AlikePlaces(rules []*Rule, t *place.Table) []uint32 {
	var all Ranking // of the sites of all rules, without their tags
	seen, points, asns, subdivisions := map[*Ranking]bool{nil: true}, map[towns.Point]bool{}, map[uint32]bool{}, false
	note := func(w word) { asns[w.asn], subdivisions = true, subdivisions || w.subdivision != "" }
	for _, rule := range rules {
		r := RankingOf(rule)
		if seen[r] {
			continue
		}
		seen[r], all.net = true, cmp.Or(all.net, r.net)
		for i := range r.sites {
			if s := &r.sites[i]; s.placed && !points[s.at] {
				points[s.at], all.routes = true, append(all.routes, all.net.Site(s.at))
			}
		}
		for w := range r.named {
			note(w)
		}
		if r.mapping != nil {
			for w := range r.mapping.words {
				note(w)
			}
		}
	}
	first, known := make([]uint32, t.Len()), map[string]uint32{}
	var ranks []rank
	var key []byte
	for n, p := range t.Each() {
		if first[n] = n; p.Source == place.Networks || p == (place.Place{}) || len(all.routes) > MaxSites {
			continue
		}
		key = strconv.AppendBool(append(append(append(key[:0], p.Country...), ' '), p.Continent...), p.Located)
		if asns[p.ASN] {
			key = strconv.AppendUint(key, uint64(p.ASN), 10)
		}
		if key = append(key, ' '); subdivisions {
			key = append(key, cmp.Or(p.Levels, p.Subdivision)...)
		}
		if key = append(key, 0); all.routes != nil {
			ranks, _ = all.rate(ranks[:0], &p)
			slices.Sort(ranks)
		}
		for i, k := range ranks {
			tie := i > 0 && k>>siteBits == ranks[i-1]>>siteBits // each rule breaks it by its own SiteIDs
			key = strconv.AppendBool(binary.BigEndian.AppendUint16(key, k.site()), tie)
		}
		if same, ok := known[string(key)]; ok {
			first[n] = same
		} else {
			known[string(key)] = n
		}
	}
	return first
}
