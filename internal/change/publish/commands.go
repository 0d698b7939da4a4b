package publish

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/world"
	"geodns/internal/zonestore"
)

// stateOwner returns the name <labels>._state.<apex> in wire format.
func stateOwner(z *zone.Zone, labels []byte) []byte {
	return slices.Concat(labels, []byte(steer.StateLabel), z.Apex())
}

// IsStateName reports whether name is in the zone's _state subtree.
func IsStateName(z *zone.Zone, name []byte) bool { return wire.HasSuffix(name, stateOwner(z, nil)) }

// SyncState updates the _state records of all local zones to match the current drains and failover
// decisions, so that secondaries apply them. Each changed zone gets a new serial.
func (p *Publisher) SyncState() {
	p.syncing.Lock()
	defer p.syncing.Unlock()
	p.syncs.Add(1)
	p.syncState(p.conditions.World().Zones.Each)
}

// SyncChangedState is like SyncState, but visits only the zones that may be affected by changes to
// records, drains and decisions since its last call.
func (p *Publisher) SyncChangedState() {
	p.syncing.Lock()
	defer p.syncing.Unlock()
	p.syncs.Add(1)
	apexes, all := p.conditions.TakeUnpublished()
	if all {
		p.syncState(p.conditions.World().Zones.Each)
		return
	}
	var list []*world.Served
	for apex := range apexes {
		list = append(list, p.conditions.World().Zones.Get([]byte(apex)))
	}
	p.syncState(slices.Values(list))
}

// syncMissed updates the _state records of newly published zones if p.syncs has changed meanwhile,
// because that pass could not see them yet.
func (p *Publisher) syncMissed(changes []Change, syncs uint64) {
	if p.syncs.Load() == syncs {
		return
	}
	list := make([]*world.Served, len(changes))
	for i := range changes {
		list[i] = p.conditions.World().Zones.Get(changes[i].Apex)
	}
	p.syncState(slices.Values(list))
}

func (p *Publisher) syncState(zones iter.Seq[*world.Served]) {
	var list [][]byte
	for s := range zones {
		if !p.outdated(s).Empty() {
			list = append(list, s.Apex())
		}
	}
	for _, apex := range list {
		var failed error
		err := p.Edit(apex, zonestore.FromCommand, func(cur *zone.Zone) []Version {
			c := p.outdated(p.conditions.World().Zones.Get(apex))
			if c.Empty() {
				return nil
			}
			next, whole, err := Advance(cur, c)
			if failed = err; err != nil {
				return nil
			}
			return []Version{{Zone: next, Changes: whole, Note: "commands in force", Commands: true}}
		})
		if err = cmp.Or(failed, err); err != nil {
			p.o.Failed(apex, StoreFailed, err)
		}
	}
}

// outdated returns the changes that bring a served local zone's _state records up to date.
func (p *Publisher) outdated(s *world.Served) *zone.Changeset {
	if s == nil || s.Zone == nil || s.Steering == nil || p.o.Settings(s.Apex()).Copy {
		return &zone.Changeset{}
	}
	c, _ := p.stateChange(s.Zone, s.Steering.Program)
	return c
}

// stateChange returns the changes that bring the _state records of z up to date, and the resulting
// records.
func (p *Publisher) stateChange(z *zone.Zone, program *steer.Program) (c *zone.Changeset, want []wire.RR) {
	if p.o.Commands != nil && !z.Signed() {
		want = p.o.Commands(z, program)
	}
	have := CommandsOf(z, program)
	return &zone.Changeset{Del: without(have, want), Add: without(want, have)}, want
}

// addStateRecords updates a draft's _state records to match the current drains and failover decisions.
func (p *Publisher) addStateRecords(d *draft) error {
	c, state := p.stateChange(d.zone, d.program)
	if c.Empty() {
		return nil
	}
	next, err := d.zone.Apply(c)
	if err != nil {
		return fmt.Errorf("cannot add drain and failover records to the zone: %w; remove the records under _state from the zone file", err)
	}
	d.zone, d.program = next, d.program.WithCommands(next, state)
	return nil
}

// CommandsOf returns a zone's _state records.
func CommandsOf(z *zone.Zone, program *steer.Program) (list []wire.RR) {
	if program == nil {
		return nil
	}
	for i := range program.Commands {
		c := &program.Commands[i]
		list = append(list, wire.RR{Owner: stateOwner(z, c.Name), Type: wire.TypeTXT, TTL: c.TTL, Data: c.Data})
	}
	return list
}

// without returns the records in list that are not in other.
func without(list, other []wire.RR) (rest []wire.RR) {
	type key struct {
		owner, data string
		ttl         uint32
	}
	known := make(map[key]bool, len(other))
	for _, rr := range other {
		known[key{string(rr.Owner), string(rr.Data), rr.TTL}] = true
	}
	for _, rr := range list {
		if !known[key{string(rr.Owner), string(rr.Data), rr.TTL}] {
			rest = append(rest, rr)
		}
	}
	return rest
}
