package overview

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
)

// fleetView knows which other name servers run and are heard.
type fleetView struct {
	*Input
	copies map[string]*control.TransferStatus // by zone, on first use
}

// mayBeCutOff reports whether the fault may be in this server's own network. Silent servers then probably run.
func (fv *fleetView) mayBeCutOff() bool {
	_, alone := cutOff(fv.Status)
	return alone || isIsolated(fv.Status)
}

// silentSecondaries returns the secondaries that are heard neither over DNS nor in the fleet.
func (fv *fleetView) silentSecondaries() (list []absentee) {
	for _, p := range fv.Peers.Peers {
		at, _ := netip.ParseAddrPort(p.Address)
		a := absentee{p.Name, at, p.Label()}
		heard := func(x control.FleetServer) bool { return x.Heard && a.is(x.Name, x.Address) }
		if !p.Silent.IsZero() && !slices.ContainsFunc(fleetOf(fv.Status).Servers, heard) {
			list = append(list, a)
		}
	}
	return list
}

// asAbsentee prefers the address in fleet.servers, because the fleet may use another network than the resolvers.
func (fv *fleetView) asAbsentee(x control.FleetServer) absentee {
	a := absentee{label: x.Name}
	a.at, _ = netip.ParseAddrPort(x.Address)
	for _, listed := range cmp.Or(fv.Status.Role, &control.Role{}).Servers {
		if listed.Name == x.Name {
			a.name = x.Name
			a.at, _ = netip.ParseAddrPort(listed.Address)
		}
	}
	return a
}

// answersQueries reports whether a server is a secondary that still responds to this one.
func (fv *fleetView) answersQueries(a absentee) bool {
	return slices.ContainsFunc(fv.Peers.Peers, func(p control.Peer) bool { return p.Silent.IsZero() && a.is(p.Name, p.Address) })
}

// unheardHalf returns the servers at the other of two sites, if none of them is heard.
func (fv *fleetView) unheardHalf() []control.FleetServer {
	all := allServers(fv.Status)
	isUnheard := func(x control.FleetServer) bool { return !x.Heard && !x.Self }
	sites := groupBy(all, func(x control.FleetServer) string { return x.Site })
	isSilent := func(site []control.FleetServer) bool { return allAre(site, isUnheard) }
	if i := slices.IndexFunc(sites, isSilent); len(sites) == 2 && i >= 0 {
		return sites[i]
	}
	if len(all) == 2 { // their sites may be unknown
		return where(all, isUnheard)
	}
	return nil
}

// heardElsewhere returns the server that fleet.servers lists at an unreached address, if it is heard from another one.
func (fv *fleetView) heardElsewhere(address string) *control.FleetServer {
	name := fv.Status.Role.NameAt(address)
	for _, x := range fv.Status.Fleet.Servers {
		if x.Name == name && (x.Heard || x.Self) {
			return &x
		}
	}
	return nil
}

// primaryTrouble says why a command on the primary of these zones may not reach this server, as in
// "the primary ns1 is silent". It returns "" if no reason is known.
func (fv *fleetView) primaryTrouble(zones ...string) string {
	if fv.copies == nil {
		fv.copies = map[string]*control.TransferStatus{}
		for _, c := range fv.Copies() {
			fv.copies[c.Zone] = c
		}
	}
	for _, zone := range zones {
		c := fv.copies[zone]
		if c == nil {
			continue
		}
		if name := fv.silentServer(c.Primary); name != "" {
			return "the primary " + name + fv.describeAbsence()
		}
		if c.Lost || c.Error != "" {
			return "the primary is unreachable, or does not supply " + short(zone)
		}
	}
	return ""
}

// silentServer returns the name of the fleet's server on the host of a DNS address, if none there is heard.
func (fv *fleetView) silentServer(address string) (name string) {
	at, err := netip.ParseAddrPort(address)
	if err != nil || fv.Status.Fleet == nil {
		return ""
	}
	for _, x := range fv.Status.Fleet.Servers {
		if own, err := netip.ParseAddrPort(x.Address); err != nil || own.Addr() != at.Addr() {
			continue
		}
		if !slices.Contains(x.Problems, control.FleetSilent) {
			return ""
		}
		name = x.Name
	}
	return name
}

// needsPromotion reports whether a site's zones come from the primary of fleet.servers, and no server hears it.
func (fv *fleetView) needsPromotion(x *site) bool {
	for zone := range x.zones {
		if x.Secondary && fv.lacksPrimary(zone) {
			return true
		}
	}
	return false
}

// lacksPrimary is like needsPromotion, for one zone.
func (fv *fleetView) lacksPrimary(zone string) bool {
	r := fv.Status.Role
	primaryUnheard := r != nil && r.Term != 0 && !r.Heard && len(r.HeardBy) == 0
	return primaryUnheard && fv.PrimaryOf != nil && fv.PrimaryOf(zonefile.Apex(zone)) != ""
}

// awaitsPromotion reports whether a zone gets no new version until a person acts, or its primary returns.
func (fv *fleetView) awaitsPromotion(zone string) bool {
	return fv.lacksPrimary(zone) && fv.Status.Role.Takeover == nil
}

// peerFault is the worst thing that is wrong with a secondary.
type peerFault int

const (
	noPeerFault peerFault = iota
	peerSilent
	peerDiffers
	peerAhead
	peerLags
	peerCatchesUp
	peerUnchecked
)

// judgePeer returns the fault of a secondary, and its start if that is known.
func (fv *fleetView) judgePeer(p *control.Peer) (fault peerFault, since time.Time) {
	switch lag := time.Duration(p.LagSeconds * float64(time.Second)); {
	case !p.Silent.IsZero():
		return peerSilent, p.Silent
	case p.Differs > 0:
		return peerDiffers, time.Time{}
	case p.Ahead > 0:
		return peerAhead, time.Time{}
	case lag > usualLag && fv.isCatchingUp(p, lag):
		return peerCatchesUp, fv.Now.Add(-lag)
	case lag > usualLag:
		return peerLags, fv.Now.Add(-lag)
	case p.Error != "" && p.Behind == 0:
		return peerUnchecked, time.Time{}
	}
	return noPeerFault, time.Time{}
}

// isCatchingUp reports whether a secondary is still working through a change of many zones. The time for that is
// limited, because the versions of a busy zone must not hide another zone that is stuck.
func (fv *fleetView) isCatchingUp(p *control.Peer, lag time.Duration) bool {
	// The pauses between polls double, so progress can show up to twice as late.
	expected := usualLag + 2*time.Duration(p.Zones)*time.Second/refreshRate
	progresses := fv.Now.Sub(p.Convergence.At) <= max(usualLag, lag/2)
	return p.Error == "" && progresses && lag <= min(expected, control.PeerGracePeriod)
}

func (fv *fleetView) peerName(p *control.Peer) string {
	return cmp.Or(p.Name, fv.silentServer(p.Address), p.Address)
}

// theSecondary begins a sentence about the secondary with an address.
func (fv *fleetView) theSecondary(address string) string {
	return "The secondary " + cmp.Or(fv.Status.Role.NameAt(address), address)
}

// quietStops returns the stops that are no reason for a warning yet.
func (fv *fleetView) quietStops() []control.FleetStop {
	return where(fleetOf(fv.Status).Stopped, func(x control.FleetStop) bool { return x.QuietUntil.After(fv.Now) })
}

// wasStopped reports whether a quiet stop explains the silence of a server.
func (fv *fleetView) wasStopped(name string) bool {
	return slices.ContainsFunc(fv.quietStops(), func(x control.FleetStop) bool { return x.Name == name })
}

// fleetOf returns an empty fleet for a server that has none.
func fleetOf(st *control.Status) *control.Fleet { return cmp.Or(st.Fleet, &control.Fleet{}) }

// allServers returns the servers of the fleet, including listed ones that were never heard.
func allServers(st *control.Status) []control.FleetServer {
	list := slices.Clone(fleetOf(st).Servers)
	r := cmp.Or(st.Role, &control.Role{})
	for _, x := range r.Servers {
		if !slices.ContainsFunc(list, func(known control.FleetServer) bool { return known.Name == x.Name }) {
			list = append(list, control.FleetServer{Name: x.Name, Site: x.Site, Heard: x.Heard, Self: x.Name == r.Self})
		}
	}
	return list
}

// serverSites returns the label of each server's site.
func serverSites(st *control.Status) map[string]string {
	sites := map[string]string{}
	for _, x := range allServers(st) {
		sites[x.Name] = strings.ToLower(x.Site)
	}
	return sites
}

func isIsolated(st *control.Status) bool {
	return st.Nodes.Isolation != nil && st.Nodes.Isolation.Isolated
}

// cutOff returns this server's site, and whether it hears no other site while most sites or servers are silent.
// One cut link explains that better than several losses.
func cutOff(st *control.Status) (home string, alone bool) {
	all := allServers(st)
	var sites, heard []string
	silent := 0
	for _, x := range all {
		sites = lists.AppendNew(sites, x.Site)
		if x.Heard || x.Self {
			heard = lists.AppendNew(heard, x.Site)
			home = strings.ToLower(x.Site)
		} else {
			silent++
		}
	}
	return home, len(heard) == 1 && (len(sites) > 2 || 2*silent > len(all))
}
