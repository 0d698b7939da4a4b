package steer

import (
	"bytes"
	"maps"
	"net/netip"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/health"
)

// Renames finds the sites and nodes that have other names in the next version of a zone. It reads only their declarations,
// so it needs no Program, and also serves the zones that use them through with=. It is not safe for concurrent use.
type Renames struct {
	old, next *zone.Zone
	// nodes and sites are nil until a drained name's declaration has changed.
	nodes, sites *succession
}

// FindRenames returns the Renames between two versions of a zone, or nil if either is nil.
func FindRenames(old, next *zone.Zone) *Renames {
	if old == nil || next == nil || old == next {
		return nil
	}
	return &Renames{old: old, next: next}
}

// Apex returns the name of the zone.
func (r *Renames) Apex() wire.Domain { return r.next.Domain() }

// Follow returns a copy of d for each new name of its site or node. The copies apply only to this zone, because other
// zones may use those names for other machines. leaves is true if d itself must no longer apply to this zone.
func (r *Renames) Follow(d *health.Drain) (heirs health.Drains, leaves bool) {
	if r == nil {
		return nil, false
	}
	apex := r.Apex().String()
	if !d.Covers(apex, d.Name) || !r.isEdited(d.Name) {
		return nil, false
	}
	if r.nodes == nil {
		r.compare()
	}
	for _, name := range slices.Concat(r.nodes.findHeirs(d.Name), r.sites.findHeirs(d.Name)) {
		heir := *d
		heir.Zone, heir.Name = apex, name
		heir.AllZones = false
		heirs = append(heirs, heir)
	}
	// If the name goes to a machine that was not in the zone, that is the replacement, and stays drained too.
	reused := r.nodes.from[d.Name] != nil || r.sites.from[d.Name] != nil
	return heirs, heirs != nil && (reused || !DeclaresName(r.next, d.Name))
}

// Apply returns the drains as they are for the next version of this zone. r may be nil.
func (r *Renames) Apply(list health.Drains) (after health.Drains) {
	for _, d := range list {
		heirs, leaves := r.Follow(&d)
		after = append(after, heirs...)
		if !leaves {
			after = append(after, d)
		}
	}
	return after
}

const (
	siteLabel = "\x05_site"
	nodeLabel = "\x05_node"
)

func findDeclaration(z *zone.Zone, name, subtree string) []byte {
	if len(name) > wire.MaxLabel {
		return nil
	}
	return z.Set(slices.Concat([]byte{byte(len(name))}, []byte(name+subtree), z.Apex()), wire.TypeTXT).Records
}

// DeclaresName reports whether z has a _site or _node record for name.
func DeclaresName(z *zone.Zone, name string) bool {
	return findDeclaration(z, name, siteLabel) != nil || findDeclaration(z, name, nodeLabel) != nil
}

// Answers reports whether d drains an IP address that p, which may be nil, can answer with.
func (p *Program) Answers(d *health.Drain) (found bool) {
	if _, err := netip.ParseAddr(d.Name); err == nil && p != nil {
		p.Covered(d, func(uint32) { found = true })
	}
	return found
}

func (r *Renames) isEdited(name string) bool {
	return slices.ContainsFunc([]string{siteLabel, nodeLabel}, func(subtree string) bool {
		was := findDeclaration(r.old, name, subtree)
		return was != nil && !bytes.Equal(was, findDeclaration(r.next, name, subtree))
	})
}

// succession links the old and new names that share an address, a host or a network.
type succession struct{ to, from map[string]map[string]bool }

func newSuccession() *succession {
	return &succession{to: map[string]map[string]bool{}, from: map[string]map[string]bool{}}
}

// link takes "" for a side without a name.
func (s *succession) link(old, next string) {
	if old == "" || next == "" {
		return
	}
	if s.to[old] == nil {
		s.to[old] = map[string]bool{}
	}
	if s.from[next] == nil {
		s.from[next] = map[string]bool{}
	}
	s.to[old][next] = true
	s.from[next][old] = true
}

// maxHeirs keeps a zone of another owner from multiplying its drains.
const maxHeirs = 16

// findHeirs returns the names that replace one which has kept nothing. It leaves out a name that also has something of
// another, because that would drain machines that were in service.
func (s *succession) findHeirs(name string) []string {
	if s.to[name][name] || len(s.to[name]) > maxHeirs {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.to[name])), func(heir string) bool { return len(s.from[heir]) > 1 })
}

func (r *Renames) compare() {
	old, next := readNaming(r.old), readNaming(r.next)
	r.nodes, r.sites = newSuccession(), newSuccession()
	for id, was := range old.machines {
		if is, ok := next.machines[id]; ok {
			r.nodes.link(was.node, is.node)
			r.sites.link(old.findSite(id), next.findSite(id))
		}
	}
	for _, n := range []naming{old, next} {
		for net := range n.nets {
			r.sites.link(old.findOwner(net), next.findOwner(net))
		}
	}
}

// naming is what the names of a zone's sites and nodes stand for.
type naming struct {
	nets     map[netip.Prefix]string
	machines map[machineID]machineNames
}

// machineID is one addr= of a node, or its target=.
type machineID struct {
	addr netip.Addr
	host wire.Domain
}

type machineNames struct{ node, site string }

func readNaming(z *zone.Zone) naming {
	n := naming{nets: map[netip.Prefix]string{}, machines: map[machineID]machineNames{}}
	origin := steertxt.Origin{Apex: z.Apex(), Lenient: true}
	isDeclaration := func(rel []byte) bool { _, top := splitTop(rel); return top == siteLabel || top == nodeLabel }
	for _, r := range setsWhere(z, isDeclaration) {
		_, text, ok := r.soleText(func(string, []byte, string, string, bool) {}) // compiling reports the errors
		if !ok {
			continue
		}
		head, subtree := r.subtree()
		name := string(head[1:])
		if subtree == "_site" {
			site, _ := steertxt.ParseSite(text, origin)
			for _, net := range site.Nets {
				n.nets[net] = name
			}
			continue
		}
		node, _ := steertxt.ParseNode(text, origin)
		for _, a := range node.Addrs {
			n.machines[machineID{addr: a}] = machineNames{name, node.Site}
		}
		if node.Target != "" {
			n.machines[machineID{host: node.Target}] = machineNames{name, node.Site}
		}
	}
	return n
}

func (n naming) findSite(id machineID) string {
	if site := n.machines[id].site; site != "" {
		return site
	}
	return n.findOwner(netip.PrefixFrom(id.addr, id.addr.BitLen()))
}

// findOwner returns the site with the longest net= that contains a network, or "".
func (n naming) findOwner(net netip.Prefix) string {
	for bits := net.Bits(); bits >= 0; bits-- {
		if site := n.nets[netip.PrefixFrom(net.Addr(), bits).Masked()]; site != "" {
			return site
		}
	}
	return ""
}
