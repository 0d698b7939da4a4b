package forecast

import (
	"slices"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// Unreachable marks what a simulated outage cuts off in one program.
type Unreachable struct {
	// Sites marks the lost sites, indexed like Program.Sites.
	Sites []bool
	// Targets marks the probed targets that become unreachable, by local slot.
	Targets []bool
}

// Any reports whether the outage affects any of the program's sites.
func (u *Unreachable) Any() bool { return slices.Contains(u.Sites, true) }

// cutOff simulates an outage of the sites that lost selects by declaring zone and label. refused
// identifies unprobed targets, whose failure goes undetected.
func cutOff(p *steer.Program, lost func(zone, name string) bool, refused func(*steer.Target) bool) *Unreachable {
	u := &Unreachable{Sites: make([]bool, len(p.Sites)), Targets: make([]bool, len(p.Targets))}
	for i := range p.Sites {
		u.Sites[i] = lost(p.Sites[i].Zone, p.Sites[i].Name)
	}
	if !u.Any() {
		return u
	}
	// Losing a site also makes the probe targets of its nodes unreachable.
	p.EachTargetAt(u.Sites, func(local uint32) { u.Targets[local] = true })
	for i := range p.UsedTargets {
		t := &p.Targets[i]
		if site := p.SiteAt(t.Addr); !t.Own && site >= 0 && u.Sites[site] {
			u.Targets[i] = true
		}
		u.Targets[i] = u.Targets[i] && !refused(t)
	}
	return u
}

// Fate describes how a simulated outage affects one record.
type Fate struct {
	Site int // index in Program.Sites, or -1
	// Away is set if the record becomes unreachable. Noticed is set if its checks detect that,
	// which takes at most Within.
	Away, Noticed bool
	Within        time.Duration
	// Remains is set for a host that still has an address elsewhere, even if it is Away.
	Remains bool
}

// probeGrace is the time allowed for publishing a verdict.
const probeGrace = 100 * time.Millisecond

// Fates returns the effect of the outage on each of a rule's records of one type, in RRset order.
func (s *Scene) Fates(r *steer.Rule, t wire.Type) (list []Fate) {
	for _, x := range s.Before.Members(r, t) {
		list = append(list, s.fate(&x))
	}
	return list
}

func (s *Scene) fate(x *steer.Member) Fate {
	f := Fate{Site: x.SiteIndex, Away: x.Site != nil && s.Unreachable.Sites[x.SiteIndex]}
	if list := x.Addresses(); list != nil {
		host := s.hostFate(list)
		f.Remains = !f.Away && host.Remains
		f.Away = f.Away || host.Away
		f.Noticed = host.Noticed
		f.Within = host.Within
	}
	// The first check to fail removes the record from answers.
	for targets, need := range x.Quorums {
		left := 0
		for _, local := range targets {
			if !s.Unreachable.Targets[local] {
				left++
			}
		}
		if left >= need {
			continue
		}
		within := s.timeVerdict(&s.Before.Targets[targets[0]]) + probeGrace
		if !f.Noticed || within < f.Within {
			f.Noticed, f.Within = true, within
		}
	}
	return f
}

// timeVerdict returns how long a target needs until all servers answer by its failure.
func (s *Scene) timeVerdict(t *steer.Target) time.Duration {
	c := &s.Before.Checks[t.Check]
	alone := max(c.Detection(1), s.model.timeTurns(t, c))
	own := max(alone, c.Detection(s.model.Servers))
	if !s.model.Votes || c.NoVote {
		return own
	}
	// The peers' earlier reports can overrule a server until they are replaced, or too old. Peers that take
	// turns report before the last server's turn is over.
	return max(own, alone+health.ReportAge)
}

// hostFate returns the effect of an outage on a host, which is omitted once all its addresses are
// down.
func (s *Scene) hostFate(addresses []steer.Member) Fate {
	out := Fate{Site: -1, Noticed: len(addresses) > 0}
	for i := range addresses {
		f := s.fate(&addresses[i])
		out.Away, out.Remains = out.Away || f.Away, out.Remains || !f.Away
		out.Noticed = out.Noticed && f.Noticed
		out.Within = max(out.Within, f.Within)
	}
	if !out.Noticed {
		out.Within = 0
	}
	return out
}
