package steer

import (
	"encoding/binary"
	"net/netip"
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
