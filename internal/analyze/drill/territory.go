package drill

import (
	"net/netip"
	"slices"

	"geodns/internal/base/egress"
	"geodns/internal/base/lists"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// territory says which addresses are at the lost site, also for zones that declare no sites.
type territory struct {
	site Site
	// nets holds the networks and nodes of all sites, with true for those of the lost one.
	nets    map[netip.Prefix]bool
	lengths []int // of nets, in ascending order
	// bounded holds the kinds of networks that the lost site declares. Its machines may have addresses of other kinds too.
	bounded map[addressKind]bool
}

type addressKind struct{ ipv4, public bool }

func classifyAddress(a netip.Addr) addressKind {
	return addressKind{ipv4: a.Is4(), public: a.IsGlobalUnicast() && !egress.IsInternal(a)}
}

func newTerritory(snap *snapshot.Snapshot, site Site) *territory {
	t := &territory{site: site, nets: map[netip.Prefix]bool{}, bounded: map[addressKind]bool{}}
	for z := range snap.Zones.Each {
		if p := z.Program(); p != nil {
			t.addSites(p)
		}
	}
	slices.Sort(t.lengths)
	return t
}

func (t *territory) addSites(p *steer.Program) {
	for _, x := range p.Sites {
		for _, n := range x.Nets {
			t.addNet(n, t.site.covers(x))
			if t.site.covers(x) {
				t.bounded[classifyAddress(n.Addr())] = true
			}
		}
	}
	usesSite := slices.ContainsFunc(p.Sites, t.site.covers)
	for i := range p.Nodes {
		if n := &p.Nodes[i]; n.Site != "" {
			for _, a := range n.Addrs {
				t.addNet(netip.PrefixFrom(a, a.BitLen()), usesSite && n.Site == t.site.Name)
			}
		}
	}
}

func (t *territory) addNet(n netip.Prefix, lost bool) {
	n = n.Masked()
	t.nets[n] = t.nets[n] || lost // another zone may have another label for the same network
	t.lengths = lists.AppendNew(t.lengths, n.Bits())
}

// judgeAddress goes by the narrowest network that has the address.
func (t *territory) judgeAddress(a netip.Addr) Prospect {
	if a.IsUnspecified() {
		return Unknown
	}
	for _, bits := range slices.Backward(t.lengths) {
		if lost, known := t.nets[netip.PrefixFrom(a, bits).Masked()]; known {
			return failsIf(lost)
		}
	}
	if t.bounded[classifyAddress(a)] {
		return Survives
	}
	return Unknown
}

func (t *territory) contains(a netip.Addr) bool { return t.judgeAddress(a) == Fails }

// preferIPv4 returns the addresses that decide whether a host is usable. Many clients have only IPv4, and hardly any only IPv6.
func preferIPv4(addrs []netip.Addr) []netip.Addr {
	if slices.ContainsFunc(addrs, netip.Addr.Is4) {
		return slices.DeleteFunc(slices.Clone(addrs), netip.Addr.Is6)
	}
	return addrs
}
