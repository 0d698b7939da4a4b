package steer

import "slices"

// UsedSites returns the sites to which a rule can send clients. A site may repeat. A site that the policy only names
// counts if it can get an address without an edit.
func (in *Inputs) UsedSites(r *Rule) (list []*Site) {
	hasMember := map[*Site]bool{}
	for _, t := range r.TypeList() {
		for _, x := range in.Members(r, t) {
			for _, part := range append(x.Addresses(), x) {
				hasMember[part.Site] = true
				if part.Site != nil && !x.Stray() {
					list = append(list, part.Site)
				}
			}
		}
	}
	for _, at := range r.sites {
		if site := &in.Sites[at]; !hasMember[site] && (r.follows || r.mayBeVacant) {
			list = append(list, site)
		}
	}
	return list
}

// SplitsStep reports whether one of a failover's steps has records both with and without one of the given units.
func (p *Program) SplitsStep(r *Rule, units map[uint32]bool) bool {
	members := p.AllUp().AllMembers(r)
	return slices.ContainsFunc(r.steps, func(s step) bool {
		var with, without bool
		for _, x := range members {
			if x.index < 0 || !x.isIn(s) {
				continue
			}
			has := units[x.Own] || units[x.Unit] || units[x.member.siteUnit]
			with = with || has
			without = without || !has
		}
		return with && without
	})
}
