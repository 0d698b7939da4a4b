package publish

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"geodns/internal/base/due"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// stateOwner returns the name <labels>._state.<apex> in wire format.
func stateOwner(z *zone.Zone, labels []byte) []byte {
	return slices.Concat(labels, []byte(steer.StateLabel), z.Apex())
}

// IsStateName reports whether name is in the zone's _state subtree, or holds its stamp.
func IsStateName(z *zone.Zone, name []byte) bool {
	return wire.HasSuffix(name, stateOwner(z, nil)) || lineage.IsOwner(z.Apex(), name)
}

// StateSync makes the _state records of local zones match the current drains and failover
// decisions, so that secondaries apply them. Each changed zone gets a new serial.
type StateSync struct {
	p        *Publisher
	outdated due.Signal
	mu       sync.Mutex    // held while _state records are compared and updated
	passes   atomic.Uint64 // counts the calls of All and Changed
	stuck    stuckZones
}

// Run publishes drains and decisions as they change, until ctx is done.
func (y *StateSync) Run(ctx context.Context) {
	for pending := &y.p.conditions.Pending; ; {
		select {
		case <-ctx.Done():
			return
		case <-y.outdated:
			y.All()
		case <-pending.Publish:
			y.Changed()
			y.Changed() // the new versions are marked too: don't leave them for the next failover
			pending.Save.Wake()
		}
	}
}

// Refresh makes Run call All. What outdates the _state records may also outdate the addresses of aliases.
func (y *StateSync) Refresh() {
	y.outdated.Wake()
	y.p.Aliases.refresh()
}

// All updates the records of all zones.
func (y *StateSync) All() {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.passes.Add(1)
	y.update(y.p.conditions.Snapshot().Zones.Each)
}

// Changed is like All, but visits only the zones that may be affected by changes to
// records, drains and decisions since its last call.
func (y *StateSync) Changed() {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.passes.Add(1)
	apexes, all := y.p.conditions.TakeUnpublished()
	if all {
		y.update(y.p.conditions.Snapshot().Zones.Each)
		return
	}
	var list []*snapshot.Served
	for apex := range apexes {
		list = append(list, y.p.conditions.Snapshot().Zones.Named(apex))
	}
	y.update(slices.Values(list))
}

// syncMissed updates the _state records of newly published zones if y.passes has changed meanwhile,
// because that pass could not see them yet.
func (y *StateSync) syncMissed(changes []Change, syncs uint64) {
	if y.passes.Load() == syncs {
		return
	}
	list := make([]*snapshot.Served, len(changes))
	for i := range changes {
		list[i] = y.p.conditions.Snapshot().Zones.Named(changes[i].Apex)
	}
	y.update(slices.Values(list))
}

func (y *StateSync) update(zones iter.Seq[*snapshot.Served]) {
	var list []wire.Domain
	for s := range zones {
		if !y.changesFor(s).Empty() {
			list = append(list, s.Domain())
		} else if y.steersLocally(s) && y.Withheld(s.Domain()) != nil {
			y.stuck.add(s.Domain())
		}
	}
	y.p.generateAll(context.Background(), list, y.plan, y.noteResult)
}

func (y *StateSync) plan(cur *zone.Zone) *Version {
	if c := y.changesFor(y.p.conditions.Snapshot().Zones.Named(cur.Domain())); !c.Empty() {
		return &Version{Changes: c, By: y.authors(c), Note: "commands in force"}
	}
	return nil
}

// updateZone reports whether it has brought a zone's _state records up to date.
func (y *StateSync) updateZone(apex wire.Domain) bool {
	err := y.p.generate(apex, KindState, y.plan)
	y.noteResult(apex, err)
	return err == nil
}

func (y *StateSync) noteResult(apex wire.Domain, err error) {
	if err != nil {
		y.stuck.add(apex)
	}
	if errors.As(err, new(SignError)) {
		y.p.o.Failed(apex, CommandsUnsigned, err)
	} else if err != nil && !errors.Is(err, ErrHeld) && !errors.Is(err, errAhead) {
		y.p.o.Failed(apex, StoreFailed, err)
	}
}

// Flush updates the records of some zones without waiting for Run. It returns the zones whose served versions now carry
// this server's drains and decisions to secondaries.
func (y *StateSync) Flush(zones []wire.Domain) (carrying []wire.Domain) {
	y.mu.Lock()
	defer y.mu.Unlock()
	for _, apex := range zones {
		s := y.p.conditions.Snapshot().Zones.Named(apex)
		if y.canCarry(s) && (y.changesFor(s).Empty() || y.updateZone(s.Domain())) {
			carrying = append(carrying, apex)
		}
	}
	return carrying
}

// canCarry reports whether the _state records of s, which may be nil, follow this server's commands.
func (y *StateSync) canCarry(s *snapshot.Served) bool {
	if !y.steersLocally(s) {
		return false
	}
	t := y.p.o.Rules.ZoneSettings(s.Domain())
	reachesSecondaries := t.Transferable && !t.Leaving
	return reachesSecondaries && !y.inherits(s.Zone) && y.Withheld(s.Domain()) == nil
}

// inherits reports whether a zone still has the drains of another primary.
func (y *StateSync) inherits(z *zone.Zone) bool {
	return y.p.conditions.HasForeign(wire.NameString(z.Apex()))
}

// changesFor returns the changes that bring a served local zone's _state records up to date.
func (y *StateSync) changesFor(s *snapshot.Served) *zone.Changeset {
	if s == nil || s.Zone == nil || s.Steering == nil || y.p.o.Rules.ZoneSettings(s.Domain()).Copy {
		return &zone.Changeset{}
	}
	c, _ := y.stateChange(s.Zone, s.Steering.Program, y.Withheld(s.Domain()), nil)
	return c
}

// stateChange returns the changes that bring the _state records of z up to date, and the resulting
// records. If frozen is not nil, they are those of that version. renames leads to z, and may be nil.
func (y *StateSync) stateChange(
	z *zone.Zone, program *steer.Program, frozen *snapshot.Served, renames *steer.Renames,
) (c *zone.Changeset, want []wire.RR) {
	have := program.CommandRecords()
	t := y.p.o.Rules.ZoneSettings(z.Domain())
	switch {
	case dnssec.Presigned(z):
		// Its signatures would not cover the records.
	case z == y.p.Serving(z.Domain()) && (t.Leaving || y.inherits(z)):
		want = have // a copy is leaving during a reload, and a file may inherit its drains
	case !t.Transferable:
		// No other server would see the records.
	case frozen != nil:
		want = frozen.Program().CommandRecords()
	default:
		local := renames.Apply(y.p.conditions.LocalDrains())
		want = append(StateRecords(z, program, local), y.p.conditions.ToPublish(program)...)
		if inFleet := t.Standing.Term != 0; inFleet {
			want = append(want, allZonesRecords(z, program, local)...)
		}
	}
	return &zone.Changeset{Del: without(have, want), Add: without(want, have)}, want
}

// addTo updates a draft's _state records to match the current drains and failover decisions.
func (y *StateSync) addTo(d *draft) error {
	frozen := y.Withheld(d.apex)
	if s := y.p.conditions.Snapshot().Zones.Named(d.apex); y.steersLocally(s) && y.p.IsBehind(d.apex) {
		frozen = s // new state alone must not make a file count as edited, which would pass the secondary
	}
	c, state := y.stateChange(d.zone, d.program, frozen, y.findRenames(d))
	if c.Empty() {
		return nil
	}
	next, err := d.zone.Apply(c)
	if err != nil {
		return fmt.Errorf("cannot add drain and failover records to the zone: %w; remove the records under _state from the zone file", err)
	}
	d.zone = next
	d.program = d.program.WithCommands(next, state)
	return nil
}

// findRenames lets the version that renames a drained site or node carry the drain to the secondaries.
func (y *StateSync) findRenames(d *draft) *steer.Renames {
	old := d.cur
	if editedWhileStopped := old == nil && d.kept.whole && d.kept.source.FileHash != d.file.FileHash; editedWhileStopped {
		if len(y.p.conditions.LocalDrains()) > 0 {
			old = y.p.Storage.loadNewest(d.apex)
		}
	}
	return steer.FindRenames(old, d.zone)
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

// Withheld returns the served version of a zone if its _state records must stay as they are, because of
// the secondaries' Ceiling. Otherwise it returns nil.
func (y *StateSync) Withheld(apex wire.Domain) *snapshot.Served {
	s := y.p.conditions.Snapshot().Zones.Named(apex)
	if s == nil || s.Zone == nil || s.Steering == nil || admit(KindState, situation{ceiling: y.p.o.Secondaries.Ceiling(s.Zone)}) == nil {
		return nil
	}
	return s
}
