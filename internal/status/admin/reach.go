package admin

import (
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/member"
	"geodns/internal/transfer"
)

// This file warns of commands that succeed here, but may not reach the other name servers.

// roleWarnings warns if this server acts as the primary, but may have been replaced. change names the
// command's effect, such as "the drain".
func roleWarnings(m *member.Member, change string) []string {
	switch role := m.Role(); {
	case role.HearsNoOther() && role.Primary == role.Self:
		return []string{"this primary hears no other server, so it may be cut off and see healthy nodes as down; " +
			change + " will reach the others when they are heard again, unless one is promoted"}
	case m.Unconfirmed():
		return []string{"this server may no longer be the primary, and " + change + " would end with that role; " +
			"check it with geodns status in a few seconds"}
	}
	return nil
}

// withheldWarnings warns about the secondaries that the drains and failover decisions of some zones do not reach.
func (sc *steeringCommands) withheldWarnings(zones []string, dry bool) (list []string) {
	zones = slices.Compact(slices.Sorted(slices.Values(zones)))
	behind := slices.DeleteFunc(slices.Clone(zones), func(zone string) bool {
		return sc.Publisher.State.Withheld(zonefile.Apex(zone)) == nil
	})
	for _, zone := range behind[:min(len(behind), humanize.MaxListed)] {
		list = append(list, "not replicated to secondaries: one of them has a newer version of "+zone+
			" (see geodns status); run the command on the current primary, or on each server")
		if !dry {
			sc.Log.Warn("drains not replicated: a secondary has a newer version of the zone",
				"event", "drains-withheld", "zone", zone, "remedy", "see geodns status")
		}
	}
	ignored := slices.DeleteFunc(slices.Clone(zones), func(zone string) bool {
		_, withheld := slices.BinarySearch(behind, zone)
		return withheld || !sc.Publisher.IsBehind(zonefile.Apex(zone))
	})
	if len(ignored) > 0 {
		list = append(list, "not replicated to the secondaries that have a newer version of "+humanize.List(ignored, maxInNote)+
			" (see geodns status); if another server is the primary now, run the command there")
	}
	if slices.ContainsFunc(zones, sc.stripped) {
		list = append(list, `not replicated to secondaries that have "strip: true" set: they always answer with all addresses in the zone`)
	}
	return list
}

// stripped reports whether any peer gets a zone without its steering records.
func (sc *steeringCommands) stripped(zone string) bool {
	return slices.ContainsFunc(sc.Settings.Access(zonefile.Apex(zone)).Allow, func(p transfer.Peer) bool { return p.Strip })
}
