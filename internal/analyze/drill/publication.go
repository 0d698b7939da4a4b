package drill

import (
	"net/netip"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

// This file measures the Followers. If the primary takes part in a drill, it changes their records on every secondary.
// Those records depend on the names that they follow, so the sampler goes by these names.

// participants says which name servers see an outage. The zero value is for a server that is the primary of all zones.
type participants struct {
	deployment *Deployment
	wholeFleet bool
}

func (p participants) isCopy(z *snapshot.Served) bool {
	return p.deployment != nil && len(p.deployment.Primaries[z.Domain()]) > 0
}

// publishes reports whether a zone's primary sees the outage, and so changes the zone's Followers.
func (p participants) publishes(z *snapshot.Served) bool {
	return !p.isCopy(z) || (p.wholeFleet && !p.deployment.isForeign(z))
}

// watchFollowers adapts the watches of the Followers that have a policy, and adds the others. It returns how many it added.
func (s *sampler) watchFollowers(p *Plan) (added int) {
	steered := map[string]*watch{}
	for _, w := range s.watches {
		steered[formatName(w.subject.owner, w.subject.typ)] = w
	}
	for i := range p.Followers {
		f := &p.Followers[i]
		own := steered[formatName(f.owner, f.typ)]
		switch isPublished := p.scene.publishes(f.served); {
		case own == nil:
			w := s.newFollowerWatch(f, p.scene.participants)
			if !isPublished {
				w.excuse = "only the primary changes this ALIAS"
			}
			s.watches = append(s.watches, w)
			added++
		case isPublished && f.moves():
			w := s.newFollowerWatch(f, p.scene.participants)
			w.subject = own.subject
			w.clients = own.clients
			*own = *w
		}
	}
	return added
}

// newFollowerWatch expects an alias to leave the site soon after the names that it follows.
func (s *sampler) newFollowerWatch(f *Follower, drilled participants) (w *watch) {
	var targets []*watch
	for i := range f.targets {
		targets = append(targets, newWatch(&f.targets[i], drilled.wholeFleet, s.chooser))
	}
	w = targets[max(0, slices.IndexFunc(targets, (*watch).judged))]
	for _, other := range targets {
		w.promise = max(w.promise, other.promise)
		for data, o := range other.known {
			o.lost = w.known[data].lost || (o.lost && other.judged())
			w.known[data] = o
		}
	}
	if w.promise > 0 {
		w.promise += followTime
	}
	renamed := *w.subject
	renamed.owner = f.owner
	w.subject = &renamed
	w.plan = &Name{Zone: f.Zone, Name: f.Name, Type: f.Type, Waits: w.plan.Waits}
	w.follower = f
	w.mayReturn = drilled.isCopy(f.served)
	return w
}

// readPublished returns the data of the records that a secondary without steering would have for a follower.
func (f *Follower) readPublished(snap *snapshot.Snapshot) (list []string) {
	z := snap.Zones.Get(f.served.Apex())
	if z == nil || z.Zone == nil {
		return nil
	}
	for data := range wire.Records(z.Zone.Set(f.owner, f.typ).Records) {
		list = append(list, string(data))
	}
	return list
}

// publishesSite reports whether the name is a follower whose records still point to the lost site.
func (w *watch) publishesSite(snap *snapshot.Snapshot) bool {
	isLost := func(data string) bool { return w.known[data].lost }
	return w.follower != nil && slices.ContainsFunc(w.follower.readPublished(snap), isLost)
}

// countOut is like subject.countOut. A follower is back only once it has all that its targets have in service again.
func (w *watch) countOut(snap *snapshot.Snapshot, c *steer.Chooser) int {
	out := w.subject.countOut(snap)
	if w.follower == nil {
		return out
	}
	published := w.follower.readPublished(snap)
	isMissing := func(a netip.Addr) bool {
		data := string(a.AsSlice())
		return published != nil && w.known[data].lost && !slices.Contains(published, data)
	}
	for i := range w.follower.targets {
		target := w.follower.targets[i].subject
		out += target.countOut(snap)
		if in, r := target.findIn(snap); r != nil {
			out += boolToInt(slices.ContainsFunc(report.InService(&in, r.Owner, c).Addrs, isMissing))
		}
	}
	return out
}

// listPublished returns the aliases that a drill moves on all secondaries.
func (p *Plan) listPublished() (names []string) {
	for i := range p.Followers {
		if f := &p.Followers[i]; f.moves() && p.scene.publishes(f.served) {
			names = append(names, f.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// failIfFrozen makes a drill fail if the real outage would freeze a name. The members' own results stay as they are.
func (r *Report) failIfFrozen() {
	r.Held = r.Held && !r.Freezes()
}

// Freezes reports whether the real outage is known to freeze an ALIAS.
func (r *Report) Freezes() bool {
	return slices.ContainsFunc(r.Frozen, func(f Follower) bool { return f.Frozen.IsCertain() })
}
