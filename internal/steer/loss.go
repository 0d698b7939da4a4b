package steer

import (
	"net/netip"
	"time"

	"geodns/internal/base/paged"
	"geodns/internal/dns/wire"
	"geodns/internal/health"
)

// This file simulates the loss of a site for drills. It is not on the query path.

// Loss describes a simulated outage of some of a program's sites.
type Loss struct {
	// Sites marks the lost sites, indexed like Program.Sites.
	Sites []bool
	// Targets marks the probed targets that become unreachable, by local slot.
	Targets []bool
}

// Any reports whether the outage affects any of the program's sites.
func (l *Loss) Any() bool {
	for _, lost := range l.Sites {
		if lost {
			return true
		}
	}
	return false
}

// CutOff simulates an outage of the sites that lost selects by declaring zone and label. refused
// identifies unprobed targets, whose failure goes undetected.
func (p *Program) CutOff(lost func(zone, name string) bool, refused func(*Target) bool) *Loss {
	l := &Loss{Sites: make([]bool, len(p.Sites)), Targets: make([]bool, len(p.Targets))}
	for i := range p.Sites {
		l.Sites[i] = lost(p.Sites[i].Zone, p.Sites[i].Name)
	}
	if !l.Any() {
		return l
	}
	for _, r := range p.rules.All {
		r.each(func(x *member) {
			if x.siteUnit == noUnit || !l.Sites[x.siteUnit-uint32(len(p.Nodes))] {
				return
			}
			// Losing a site also makes the probe targets of its nodes unreachable.
			for _, local := range x.targets {
				l.Targets[local] = true
			}
			for _, a := range x.addresses() {
				for _, local := range a.targets {
					l.Targets[local] = l.Targets[local] || a.siteUnit == noUnit // otherwise its own site decides
				}
			}
		})
	}
	for i := range p.UsedTargets {
		t := &p.Targets[i]
		if site := p.SiteAt(t.Addr); !t.Own && site >= 0 && l.Sites[site] {
			l.Targets[i] = true
		}
		l.Targets[i] = l.Targets[i] && !refused(t)
	}
	return l
}

// SiteAt returns the index of the site with the longest prefix that contains a, or -1.
func (p *Program) SiteAt(a netip.Addr) int {
	best, site := -1, -1
	for i := range p.Sites {
		for _, n := range p.Sites[i].Nets {
			if n.Contains(a) && n.Bits() > best {
				best, site = n.Bits(), i
			}
		}
	}
	return site
}

// Fate describes how a simulated outage affects one record.
type Fate struct {
	Site int // index in Program.Sites, or -1
	// Away is set if the record becomes unreachable. Noticed is set if its checks detect that,
	// which takes at most Within.
	Away, Noticed bool
	Within        time.Duration
}

// ProbeGrace is the time allowed for publishing a verdict. The guaranteed detection time is fall x
// every + timeout + ProbeGrace.
const ProbeGrace = 100 * time.Millisecond

// Within returns the longest time that a check needs to mark a target down.
func (c *Check) Within() time.Duration {
	return time.Duration(c.Fall)*c.Every + c.Timeout + ProbeGrace
}

// Fates returns the effect of an outage on each record of type t, in RRset order. The result is
// empty for types that the rule does not steer.
func (p *Program) Fates(r *Rule, t wire.Type, l *Loss) []Fate {
	if r.hosts != nil && r.filteredType == t {
		out := make([]Fate, len(r.hosts))
		for i := range r.hosts {
			out[i] = p.hostFate(r.hosts[i].members, l)
		}
		return out
	}
	f, ok := familyFor(r, t)
	if !ok {
		return nil
	}
	out := make([]Fate, len(r.family[f].members))
	for i := range out {
		out[i] = p.fate(&r.family[f].members[i], l)
	}
	return out
}

func (p *Program) fate(x *member, l *Loss) Fate {
	f := Fate{Site: -1}
	if x.siteUnit != noUnit {
		f.Site = int(x.siteUnit) - len(p.Nodes)
		f.Away = l.Sites[f.Site]
	}
	if list := x.addresses(); list != nil {
		host := p.hostFate(list, l)
		f.Away, f.Noticed, f.Within = f.Away || host.Away, host.Noticed, host.Within
	}
	if x.checks == 0 {
		return f
	}
	// The first check to fail removes the record from answers.
	probes := len(x.targets) / int(x.checks)
	for at := 0; at < len(x.targets); at += probes {
		left := 0
		for _, local := range x.targets[at : at+probes] {
			if !l.Targets[local] {
				left++
			}
		}
		if left >= int(x.need) {
			continue
		}
		within := p.Checks[p.Targets[x.targets[at]].Check].Within()
		if !f.Noticed || within < f.Within {
			f.Noticed, f.Within = true, within
		}
	}
	return f
}

// hostFate returns the effect of an outage on a host, which is omitted once all its addresses are
// down.
func (p *Program) hostFate(addresses []member, l *Loss) Fate {
	out := Fate{Site: -1, Noticed: len(addresses) > 0}
	for i := range addresses {
		f := p.fate(&addresses[i], l)
		if i == 0 || f.Away {
			out.Site = f.Site
		}
		out.Away = out.Away || f.Away
		out.Noticed = out.Noticed && f.Noticed
		out.Within = max(out.Within, f.Within)
	}
	if !out.Noticed {
		out.Within = 0
	}
	return out
}

// Lose updates b as if the verdicts had changed from v to lost. Ramps are left unchanged.
func (b *LiveProgram) Lose(v, lost *health.Verdicts, at time.Time) {
	m, after := &Inputs{LiveProgram: b, Verdicts: v}, &Inputs{LiveProgram: b, Verdicts: lost}
	next := make([]*QueryState, b.rules.Len())
	for i, r := range b.rules.All {
		past := &RuleState{}
		if step := r.active(m); r.FailsOver() {
			if step < 0 {
				step = r.firstUp(m, -1)
			}
			if step >= 0 {
				past.Step = r.steps[step].name
			}
			if s := b.SideOf(r); s.Step != "" {
				past.FailoverState = s
			}
		}
		past, _, _ = r.Next(m, past, at)
		_, now, _ := r.Next(after, past, at)
		if ramp := b.ramp(r); ramp != nil || now != nil && now.Ramp != nil {
			n := QueryState{}
			if now != nil {
				n = *now
			}
			n.Ramp, now = ramp, &n
		}
		next[i] = now
	}
	b.Now = paged.Of(next)
}
