package drill

import (
	"net/netip"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/failoversync"
	"geodns/internal/steer/snapshot"
)

// This file finds what follows from the loss of the site's name servers.

// Deployment is what is known of the name servers. Only a running server has more than Config.
type Deployment struct {
	Config *config.Config
	// Primaries lists the servers from which each secondary zone comes, by apex in wire form.
	Primaries map[wire.Domain][]config.Primary
	// LookedUp, if not nil, returns the addresses of a name server outside the served zones.
	LookedUp func(host []byte) []netip.Addr
	// Secondaries, if not nil, returns the secondaries that this server monitors for a zone.
	Secondaries func(apex wire.Domain) []Secondary
	// Unprotected is set if no member is ready to take over at the moment.
	Unprotected bool
	// Silent lists the members that this server does not hear at the moment.
	Silent []string
}

// isForeign reports whether a zone comes from a primary that is no member of the fleet.
func (d *Deployment) isForeign(z *snapshot.Served) bool {
	from := d.Primaries[z.Domain()]
	return len(from) > 0 && !d.Config.Fleet.IsMember(from[0].Addr)
}

// Prospect says what the outage does to something.
type Prospect string

// The values of a Prospect. Absent is for what is not configured.
const (
	Survives Prospect = "survives"
	Unknown  Prospect = "unknown"
	Fails    Prospect = "lost"
	Absent   Prospect = "none"
)

// findBest returns the prospect of something that needs any one of its parts.
func findBest(parts []Prospect) Prospect {
	switch {
	case slices.Contains(parts, Survives):
		return Survives
	case len(parts) == 0 || slices.Contains(parts, Unknown):
		return Unknown
	}
	return Fails
}

// findWorse returns the prospect of something that needs both parts.
func findWorse(a, b Prospect) Prospect {
	if a == Fails || b == Survives {
		return a
	}
	return b
}

// NameServers describes the name servers without the site. It assumes that the others are running.
type NameServers struct {
	// Lost lists the members of fleet.servers and the other hosts of NS records that are at the site.
	Lost []string `json:"lost"`
	// Unlisted lists the remaining hosts that are neither members nor known to be this server. They may not steer.
	Unlisted []string `json:"unlisted"`
	// Answers and Primary hold for the zone that fares worst. Unplaced lists the zones for which Answers is Unknown.
	Answers  Prospect `json:"answers"`
	Unplaced []string `json:"unplaced-zones"`
	Primary  Prospect `json:"primary"`
	// Vote survives if members remain at two sites.
	Vote     Prospect `json:"vote"`
	Takeover Prospect `json:"takeover"`
	// TakeoverWhy explains a Takeover that fails or is unknown.
	TakeoverWhy string `json:"takeover-why,omitempty"`
}

// blackout is the loss of everything at a site, whereas a run only fails its probes.
type blackout struct {
	*Deployment
	*territory
	snapshot *snapshot.Snapshot
	servers  NameServers
}

func newBlackout(d *Deployment, snap *snapshot.Snapshot, site Site) *blackout {
	b := &blackout{Deployment: d, territory: newTerritory(snap, site), snapshot: snap}
	b.servers = NameServers{Lost: []string{}, Unlisted: []string{}, Unplaced: []string{}, Answers: Survives, Primary: Survives}
	for _, m := range d.Config.Fleet.Servers {
		if b.losesMember(m) {
			b.servers.Lost = append(b.servers.Lost, m.Name)
		}
	}
	b.servers.Vote = b.judgeVote()
	b.servers.Takeover, b.servers.TakeoverWhy = b.judgeTakeover()
	return b
}

// losesMember also goes by addresses, because geodns.yaml and the zones need not use the same labels.
func (b *blackout) losesMember(m config.Member) bool {
	return m.Site == b.site.Name || b.contains(m.Address.Addr()) || b.contains(m.Second.Addr())
}

func (b *blackout) listSurvivors(members []config.Member) []config.Member {
	return slices.DeleteFunc(slices.Clone(members), b.losesMember)
}

func (b *blackout) judgeVote() Prospect {
	fleet := &b.Config.Fleet
	left := b.listSurvivors(fleet.Servers)
	switch {
	case fleet.CountServers() == 1:
		return Absent
	case !fleet.Listed():
		return Unknown
	case slices.ContainsFunc(left, func(m config.Member) bool { return m.Site != left[0].Site }):
		return Survives
	}
	return Fails
}

func (b *blackout) judgeTakeover() (p Prospect, why string) {
	fleet := &b.Config.Fleet
	signs := slices.ContainsFunc(b.Config.ZoneList, func(z config.Zone) bool { return z.DNSSEC.On })
	switch voters := fleet.Voters(); {
	case !fleet.Etcd.Enabled():
		return Absent, ""
	case !fleet.Etcd.BuiltIn:
		return Unknown, "most members of your own etcd must be at other sites"
	case 2*len(b.listSurvivors(voters)) <= len(voters):
		return Fails, "etcd loses its majority"
	case signs && !slices.ContainsFunc(b.listSurvivors(fleet.Servers), func(m config.Member) bool { return m.Signer }):
		return Unknown, `no remaining member has "signer: true"`
	case b.Unprotected:
		return Unknown, "the fleet is not protected now; see geodns status"
	}
	return Survives, ""
}

// judgeServer returns the prospect of the name server at an address.
func (b *blackout) judgeServer(a netip.Addr) Prospect {
	if m := b.Config.Fleet.MemberWith(a); m != nil {
		return failsIf(b.losesMember(*m))
	}
	if b.Config.Site != "" && b.listensAt(a) {
		return b.judgeSelf()
	}
	return b.judgeAddress(a)
}

func failsIf(lost bool) Prospect {
	if lost {
		return Fails
	}
	return Survives
}

func (b *blackout) listensAt(a netip.Addr) bool {
	return slices.ContainsFunc(b.Config.Listen, func(at netip.AddrPort) bool { return at.Addr() == a })
}

// judgeSelf returns the prospect of a server without fleet.servers.
func (b *blackout) judgeSelf() Prospect {
	var sockets []Prospect
	for _, at := range b.Config.Listen {
		if a := at.Addr(); !a.IsLoopback() || b.contains(a) { // every machine has the loopback addresses
			sockets = append(sockets, b.judgeAddress(a))
		}
	}
	switch {
	case b.Config.Site == b.site.Name || slices.Contains(sockets, Fails):
		return Fails
	case b.Config.Site != "":
		return Survives
	}
	return findBest(sockets)
}

// judgePrimary returns the prospects of a zone's primary, and of a takeover from it.
func (b *blackout) judgePrimary(z *snapshot.Served) (primary, takeover Prospect) {
	fleet := &b.Config.Fleet
	if b.isForeign(z) {
		from := b.Primaries[z.Domain()]
		return findBest(lists.Map(from, func(p config.Primary) Prospect { return b.judgeServer(p.Addr.Addr()) })), Absent
	}
	if !fleet.Listed() {
		return b.judgeSelf(), Absent
	}
	if m := fleet.Member(fleet.Primary); m != nil {
		return failsIf(b.losesMember(*m)), b.servers.Takeover
	}
	// The files do not say which member is the primary.
	if left := len(b.listSurvivors(fleet.Servers)); left == 0 || left == len(fleet.Servers) {
		return failsIf(left == 0), b.servers.Takeover
	}
	return Unknown, b.servers.Takeover
}

// predictHearing returns how many sites the remaining members hear.
func (b *blackout) predictHearing(z *snapshot.Served) failoversync.Hearing {
	sites := map[string]bool{}
	heard := map[string]bool{}
	for _, m := range b.Config.Fleet.Servers {
		sites[m.Site] = true
		if !b.losesMember(m) && !slices.Contains(b.Silent, m.Name) {
			heard[m.Site] = true
		}
	}
	if len(heard) == 0 {
		return failoversync.Hearing{} // only servers outside the list are left
	}
	return failoversync.Hearing{Heard: len(heard), Sites: len(sites), OutsidePrimary: b.isForeign(z)}
}

// judgeLeader returns whether a primary goes on deciding a zone's shared failovers.
func (b *blackout) judgeLeader(z *snapshot.Served) Prospect {
	if z.Steering.Copy && !z.Steering.HasDecisions() {
		return Survives // the primary is no geodns, so each secondary decides
	}
	primary, takeover := b.judgePrimary(z)
	return findBest([]Prospect{primary, takeover})
}

// predictLink implements forecast.Model.LinkAfter.
func (b *blackout) predictLink(z *snapshot.Served) (failoversync.Link, failoversync.Hearing) {
	if b.judgeLeader(z) == Fails {
		return failoversync.Lost, b.predictHearing(z)
	}
	return failoversync.Primary, b.predictHearing(z)
}

// addZone adds a zone's servers to b.servers, and returns whether one of them still answers.
func (b *blackout) addZone(z *snapshot.Served) Prospect {
	var hosts []Prospect
	set := z.Zone.Set(z.Apex(), wire.TypeNS)
	for host := range wire.Records(set.Records) {
		hosts = append(hosts, b.addHost(wire.AppendLower(nil, host), set.Count() == 1))
	}
	answers := findBest(hosts)
	if answers == Unknown {
		b.servers.Unplaced = append(b.servers.Unplaced, wire.NameString(z.Apex()))
	}
	primary, _ := b.judgePrimary(z)
	b.servers.Answers = findWorse(b.servers.Answers, answers)
	b.servers.Primary = findWorse(b.servers.Primary, primary)
	return answers
}

// addHost is like addZone for the host of an NS record. A zone's only host is taken to be this server.
func (b *blackout) addHost(host []byte, only bool) Prospect {
	addrs, _ := b.snapshot.Addresses(host)
	if len(addrs) == 0 && b.LookedUp != nil {
		addrs = b.LookedUp(host)
	}
	prospect := findBest(lists.Map(preferIPv4(addrs), b.judgeServer))
	switch {
	case slices.ContainsFunc(addrs, func(a netip.Addr) bool { return b.Config.Fleet.MemberWith(a) != nil }):
		// A member goes by its name in the list.
	case prospect == Fails:
		b.servers.Lost = append(b.servers.Lost, wire.NameString(host))
	case !only && !slices.ContainsFunc(addrs, b.listensAt):
		b.servers.Unlisted = append(b.servers.Unlisted, wire.NameString(host))
	}
	return prospect
}
