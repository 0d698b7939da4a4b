package overview

import (
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// findZone returns the served zone that a name belongs to, or "".
func (tp *topology) findZone(name string) string {
	for apex := []byte(zonefile.Apex(name)); len(apex) > 1; apex = wire.Parent(apex) {
		if tp.Snapshot.Zones.Get(apex) != nil {
			return wire.NameString(apex)
		}
	}
	return ""
}

// isEmpty reports whether findEmptyNames reports a name, whose probes then fail only for that reason.
func (tp *topology) isEmpty(n *name) bool {
	return n.rule.PoolHosts() != nil && slices.ContainsFunc(tp.Empty, func(x EmptyName) bool { return x.String() == n.Name })
}

// sourcesOf returns the zones in which a change can have emptied a name, the likeliest first.
func (tp *topology) sourcesOf(n EmptyName) (zones []string) {
	for _, host := range n.hosts {
		if _, z := tp.Snapshot.Addresses(host); z != nil {
			zones = append(zones, wire.NameString(z.Apex()))
		}
	}
	return append(zones, n.Zone)
}

// inside reports whether an address that is not another site's node is in a site's networks, and in no
// narrower network of another site.
func (tp *topology) inside(x *site, a netip.Addr) bool {
	bits := func(x *site) (longest int) {
		for _, n := range x.nets {
			if n.Contains(a) {
				longest = max(longest, n.Bits()+1)
			}
		}
		return longest
	}
	own := bits(x)
	n := tp.byAddr[a]
	ofOtherSite := n != nil && n.site != x && n.site.ID != ""
	if own == 0 || ofOtherSite {
		return false
	}
	return !slices.ContainsFunc(tp.sites, func(o *site) bool { return bits(o) > own })
}

// nodeName returns the label of the node with an address or host, or else the address.
func (tp *topology) nodeName(address string) string {
	if n := tp.nodeAt(address); n != nil {
		return n.Name
	}
	return address
}

// nodeAt returns the node with an address or host, or nil.
func (tp *topology) nodeAt(address string) *node {
	if i := slices.IndexFunc(tp.nodes, func(n *node) bool { return slices.Contains(n.Addresses, short(address)) }); i >= 0 {
		return tp.nodes[i]
	}
	return nil
}

// downOnlyAtHome reports whether a name server at the node's own site finds the node down, while all other sites find it up.
// That is how a NAT gateway without hairpin looks.
func (tp *topology) downOnlyAtHome(v control.Vote) bool {
	n := tp.nodeAt(v.Address)
	onlyRecovering := v.Own == "down" && v.Reason == ""
	if n == nil || onlyRecovering {
		return false
	}
	failing := where(v.Sites, func(x control.SiteVote) bool { return x.Verdict == "down" })
	reached := slices.ContainsFunc(v.Sites, func(x control.SiteVote) bool { return x.Verdict == "up" })
	return reached && len(failing) == 1 && strings.EqualFold(failing[0].Site, n.site.Label)
}

// failedSites returns the first sites that are down, unless a drill simulates that.
func (tp *topology) failedSites() []*site {
	return where(first(where(tp.sites, (*site).down), maxIncidents), func(x *site) bool { return !tp.drilled(x) })
}

// failedAtLiveSites returns the nodes that are down at sites that are not, unless a drill simulates that.
func (tp *topology) failedAtLiveSites() []*node {
	return where(tp.nodes, func(n *node) bool { return n.down() && !n.site.down() && !tp.drilled(n.site) })
}

// siteNamed returns the only site with a label, or nil. An empty zone matches all zones.
func (tp *topology) siteNamed(label, zone string) *site {
	if sites := where(tp.byLabel[label], func(x *site) bool { return zone == "" || x.zones[zone] }); len(sites) == 1 && label != "" {
		return sites[0]
	}
	return nil
}

func (tp *topology) displayName(label, zone string) string {
	if x := tp.siteNamed(label, zone); x != nil {
		return x.Name
	}
	return label
}

func (tp *topology) drilled(x *site) bool {
	d := tp.Status.Drill
	return d != nil && x.coveredBy(&control.Drain{Name: d.Site, Zone: d.Zone})
}

// drillsName reports whether that is true of any records with a name.
func (tp *topology) drillsName(text string) bool {
	return slices.ContainsFunc(tp.names, func(n *name) bool { return n.Name == text && n.isDrilled() })
}
