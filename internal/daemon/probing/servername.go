package probing

import (
	"maps"
	"slices"
	"sync"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
)

// ownNameLasts spares each probe of a mail server a search of all zones.
const ownNameLasts = time.Minute

// ownName is the last result of findServerName.
type ownName struct {
	sync.Mutex
	name  string
	until time.Time
}

// serverName implements probe.Target.ServerName.
func (p *Probes) serverName() string {
	n := &p.ownName
	n.Lock()
	defer n.Unlock()
	if now := time.Now(); now.After(n.until) {
		n.name = p.findServerName()
		n.until = now.Add(ownNameLasts)
	}
	return n.name
}

// findServerName returns the first host in the NS records of the operator's public, steered zones that has an address of
// this machine, or "".
func (p *Probes) findServerName() string {
	snap := p.uses.Snapshot.Load()
	hosts := map[wire.Domain]bool{}
	for s := range snap.Zones.Each {
		if s.Steering == nil || !s.Access.IsPublic() || p.isForeign(s.Domain()) {
			continue
		}
		for host := range wire.Records(s.Zone.Set(s.Apex(), wire.TypeNS).Records) {
			hosts[wire.Domain(wire.AppendLower(nil, host))] = true
		}
	}
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		if addrs, _ := snap.Addresses([]byte(host)); slices.ContainsFunc(addrs, p.isLocal) {
			return steertxt.Hostname(host)
		}
	}
	return ""
}
