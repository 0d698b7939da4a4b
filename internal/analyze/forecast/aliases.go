package forecast

import (
	"net/netip"
	"slices"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// withHost makes a record that stands for the outside target of an ALIAS show that host.
func (v *version) withHost(z *snapshot.Served, r Record) Record {
	a, err := netip.ParseAddr(r.Data)
	if err != nil || !alias.IsStandIn(a) {
		return r
	}
	if v.standIns[z] == nil {
		v.standIns[z] = alias.StandInHosts(z.Zone)
	}
	if host, ok := v.standIns[z][a]; ok {
		r.Data = host.String()
		r.Host = host.String()
		r.Words = append(r.Words, host.String())
	}
	return r
}

// Outside describes an address that a server has returned for an alias, as the outside host that gave it.
// ok is false if the files know the address, or the name does not have exactly one such host.
func (m *Model) Outside(q Question, data []byte, members []steer.Member) (r Record, ok bool) {
	z := m.ZoneOf(q.Name)
	var name wire.Name
	if z == nil || z.Zone == nil || !name.Set([]byte(q.Name)) {
		return r, false
	}
	node, _ := steer.Follow(z.Zone, &name)
	if !node.Valid() {
		return r, false
	}
	set, _ := node.Set(q.Type)
	var standIns []netip.Addr
	for known := range wire.Records(set.Records) {
		a, _ := netip.AddrFromSlice(known)
		if slices.Equal(known, data) {
			return r, false
		} else if alias.IsStandIn(a) {
			standIns = append(standIns, a)
		}
	}
	if len(standIns) != 1 {
		return r, false
	}
	var member *steer.Member
	if i := slices.IndexFunc(members, func(x steer.Member) bool { return x.Name() == standIns[0].String() }); i >= 0 {
		member = &members[i]
	}
	return m.withHost(z, Describe(z, q.Type, standIns[0].AsSlice(), member)), true
}
