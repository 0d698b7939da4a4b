package steer

import (
	"maps"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
)

// need is a set of MX or SRV hosts of which some clients need one. A new rule for mail is one more need.
type need struct {
	hosts []uint16 // indexes into Rule.hosts
	// over holds the families that those clients have.
	over familySet
	// The need applies if the grade of its best hosts is from first to last.
	first, last Stage
}

// always returns a need that applies even if none of the hosts works.
func always(hosts []uint16, over familySet) need {
	return need{hosts: hosts, over: over, first: Steady, last: AsIfUndrained}
}

// arrangeHosts sets r.tiers, r.needs and r.hostSites. A host is at the site of its first address.
func (r *Rule) arrangeHosts() {
	byPriority := map[uint16][]uint16{}
	var all []uint16
	sites := slices.Repeat(recordSites{NoSite}, len(r.hosts))
	for i := range r.hosts {
		h := &r.hosts[i]
		all = append(all, uint16(i))
		byPriority[h.priority] = append(byPriority[h.priority], uint16(i))
		if !h.foreign() {
			sites[i] = h.addresses()[0].site
		}
	}
	for _, priority := range slices.Sorted(maps.Keys(byPriority)) {
		r.tiers = append(r.tiers, always(byPriority[priority], bothFamilies))
	}
	r.hostSites = sitesToSpan(sites, r.answers)

	r.needs = append([]need{always(all, bothFamilies)}, r.mainServers()...)
	last := Reached
	if r.filteredType == wire.TypeMX {
		// A sender that finds no address of its family bounces the mail (RFC 5321 5.1). A dead host only delays it.
		last = AsIfUndrained
	}
	for _, over := range [...]familySet{ipv4, ipv6} {
		r.needs = append(r.needs, need{hosts: r.hostsWith(over, all), over: over, first: Steady, last: last})
	}
}

// hostsWith returns the listed hosts that have an address of one of the families.
func (r *Rule) hostsWith(over familySet, list []uint16) []uint16 {
	return slices.DeleteFunc(slices.Clone(list), func(i uint16) bool { return r.hosts[i].families&over == 0 })
}

// keepsNextHops reports whether the rule has MX hosts that forward mail to better priorities.
func (r *Rule) keepsNextHops() bool {
	return r.filteredType == wire.TypeMX && r.Spec.Backup == steertxt.BackupForwards
}

// backupUnknown reports whether an MX policy does not say what its backups do with mail.
func (r *Rule) backupUnknown() bool {
	return r.filteredType == wire.TypeMX && r.Spec.Backup == steertxt.BackupUnknown
}

// mainServers returns what backups that forward need: a host of the best priority that they can address. A backup
// that finds no better priority than its own bounces the mail (RFC 5321 5.1).
func (r *Rule) mainServers() (needs []need) {
	if r.backupUnknown() {
		// The backups may forward, and a stale AAAA record is no reason to find out.
		return []need{{hosts: r.tiers[0].hosts, over: ipv4, first: BelowFloor, last: BelowFloor}}
	}
	if !r.keepsNextHops() {
		return nil
	}
	var worst [bothFamilies + 1]uint16 // the worst priority of the hosts that have exactly these families
	for i := range r.hosts {
		h := &r.hosts[i]
		worst[h.families] = max(worst[h.families], h.priority)
	}
	for _, over := range [...]familySet{bothFamilies, ipv4, ipv6} {
		for _, tier := range r.tiers {
			mains := r.hostsWith(over, tier.hosts)
			hasBackup := r.hosts[tier.hosts[0]].priority < worst[over]
			if len(mains) > 0 && hasBackup {
				needs = append(needs, always(mains, over))
				break
			}
		}
	}
	return needs
}

// BackupMayBounce reports whether an MX policy can leave out a whole priority above another, and does not
// say what the worse priorities do with mail.
func (r *Rule) BackupMayBounce() bool {
	return r.backupUnknown() && slices.ContainsFunc(r.tiers[:len(r.tiers)-1], func(tier need) bool {
		return !slices.ContainsFunc(tier.hosts, func(i uint16) bool { return r.hosts[i].foreign() })
	})
}
