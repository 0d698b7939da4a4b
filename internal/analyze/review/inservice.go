package review

import (
	"cmp"
	"slices"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/snapshot"
)

// compareFollowers notes the aliases whose plain records begin or cease to be narrowed. The rest of the comparison
// cannot show that, because it is about the answers of geodns, and those stay the same.
func (d *Diff) compareFollowers(before, after *snapshot.Snapshot) {
	for now := range after.Zones.Each {
		old := before.Zones.Named(now.Domain())
		if old == nil || old.Zone == nil || now.Zone == nil {
			continue
		}
		d.InService = append(d.InService, listSwitched(before, old, now, true)...)
		d.InService = append(d.InService, listSwitched(after, now, old, false)...)
	}
	slices.SortFunc(d.InService, func(a, b InServiceChange) int { return cmp.Compare(a.Name, b.Name) })
	for _, c := range d.InService {
		d.Notes = append(d.Notes, c.String())
	}
}

// InServiceChange is an ALIAS whose plain records begin or cease to have only the addresses in service.
type InServiceChange struct {
	Name   string `json:"name"`
	Begins bool   `json:"begins"`
}

// String describes the effect.
func (c InServiceChange) String() string {
	if c.Begins {
		return "secondaries without steering get only the addresses in service for " + c.Name
	}
	return "secondaries without steering get all addresses for " + c.Name + ", also those of dead nodes and standbys"
}

// listSwitched returns the aliases that follow a service only in with, although both versions have them and their steered name.
// zones has without.
func listSwitched(zones *snapshot.Snapshot, without, with *snapshot.Served, begins bool) (list []InServiceChange) {
	for _, f := range alias.Followers(with.Zone) {
		found, _ := alias.Notes(without.Zone, f.Owner)
		_, rules := zones.Rules([]byte(f.Steered[0]))
		if found != nil && rules != nil && alias.SteeredNames(found) == nil {
			list = append(list, InServiceChange{wire.NameString(slices.Concat(f.Owner, with.Apex())), begins})
		}
	}
	return list
}
