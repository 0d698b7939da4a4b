package publish

import (
	"geodns/internal/steer"
	"geodns/internal/world"
	"geodns/internal/zone"
)

// swap installs drafts in the World and recompiles the zones that depend on them. The caller must
// hold the zones' locks.
func (p *Publisher) swap(list []*draft) {
	if len(list) == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	var c world.Change
	fresh := map[string]*zone.Zone{} // nil for a removed zone
	for _, d := range list {
		fresh[string(d.Apex)] = d.zone
		switch {
		case d.zone != nil:
		case d.Vacant:
			c.Put = append(c.Put, world.Unavailable(d.Apex))
		default:
			c.Remove = append(c.Remove, d.Apex)
		}
	}
	for _, s := range p.dependentsOf(func(with []byte) bool { return fresh[string(with)] != nil }) {
		if _, changed := fresh[string(s.Apex())]; !changed {
			c.Put = append(c.Put, p.bound(s.Zone, p.recompile(s.Zone, s.Steering.Program, fresh)))
		}
	}
	for _, d := range list {
		if d.zone == nil {
			continue
		}
		if d.program != nil && (d.program.Zone() != d.zone || p.needsRecompile(d.program, fresh)) {
			d.program = p.recompile(d.zone, d.program, fresh)
		}
		c.Put = append(c.Put, p.bound(d.zone, d.program))
	}
	p.serve(c)
	for _, d := range list {
		if d.zone == nil {
			p.setCharge(d.Apex, nil)
			p.o.Gone(d.Apex)
		}
	}
}

// bound prepares a zone for serving and starts monitoring its targets.
func (p *Publisher) bound(z *zone.Zone, program *steer.Program) *world.Served {
	p.setCharge(z.Apex(), program)
	if program == nil {
		return world.Serve(z)
	}
	if len(program.With()) > 0 {
		p.dependents[string(z.Apex())] = struct{}{}
	}
	s := world.Steered(program)
	s.Steering.Copy = p.o.Treatment(z.Apex()).Copy
	if p.o.Health != nil {
		s.Steering.Slots = p.o.Health.Bind(program, func() []steer.Arrival {
			w := p.conditions.World()
			if before := w.Zones.Get(z.Apex()); before != nil {
				return program.Arrivals(before.Zone, &steer.Moment{Bound: before.Steering, Verdicts: w.Verdicts})
			}
			return program.Arrivals(nil, nil)
		})
	}
	return s
}

// serve applies a change to the World. The old health slots are released afterwards, because
// queries read them until the change takes effect.
func (p *Publisher) serve(c world.Change) {
	before := p.conditions.World().Zones
	p.conditions.Serve(c)
	for _, s := range c.Put {
		p.unbind(before.Get(s.Apex()))
	}
	for _, apex := range c.Remove {
		p.unbind(before.Get(apex))
	}
}

func (p *Publisher) unbind(s *world.Served) {
	if s != nil && s.Steering != nil && s.Steering.Slots != nil {
		p.o.Health.Unbind(s.Steering.Slots)
	}
}
