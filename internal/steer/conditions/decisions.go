package conditions

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/failoversync"
	"geodns/internal/steer/report"
)

// refreshLink updates how much of the fleet this server hears, and whether a secondary zone's primary is reachable.
// It sets both before it evaluates a rule, because a new version begins like that of a lone primary.
func (n *change) refreshLink(z *steered) {
	b := n.served(z).Steering
	link, hearing := n.readLink(z, b), n.readHearing(z, b)
	if link == b.Link && hearing == b.Hearing {
		return
	}
	b = n.writable(z)
	b.Link = link
	b.Hearing = hearing
	for _, r := range b.Rules() {
		if r.Shared() {
			n.update(z, r.Number)
		}
	}
}

func (n *change) readLink(z *steered, b *steer.LiveProgram) failoversync.Link {
	if _, follows := n.k.copies[z]; !follows {
		return b.Link
	}
	if n.k.o.Links == nil {
		return failoversync.Connected
	}
	return n.k.o.Links.Link(z.apex)
}

func (n *change) setLink(z *steered, link failoversync.Link) {
	if link != n.served(z).Steering.Link {
		n.writable(z).Link = link
		n.updateAll(z)
	}
}

// reportUnsettled calls Links.Verify for each failover that has just come to depend on the
// primary's reachability. k.mu is held.
func (k *SnapshotKeeper) reportUnsettled(turns []turn) {
	for _, t := range turns {
		if k.o.Links != nil && t.is.Unsettled() && !t.was.Unsettled() {
			k.o.Links.Verify(t.apex)
		}
	}
}

// Gathered unfreezes shared failovers once the secondaries have been asked for their decisions: see
// Options.Gathering.
func (k *SnapshotKeeper) Gathered() {
	k.replace(func(n *change) bool {
		k.o.Gathering = false
		for _, z := range k.zones {
			if !n.served(z).Steering.Copy {
				n.setLink(z, failoversync.Primary)
			}
		}
		return true
	})
}

// ToPublish returns the decision records that a primary adds to the program's zone. That version of
// the zone need not be served yet.
func (k *SnapshotKeeper) ToPublish(program *steer.Program) (records []wire.RR) {
	if program == nil || !slices.ContainsFunc(program.Rules(), (*steer.Rule).Shared) {
		return nil
	}
	apex := program.Zone().Domain()
	x := k.readZoneState(apex)
	if x.program != program {
		x.states = program.Inherit(x.states)
	}
	failovers := map[string]int{} // by owner
	for _, r := range program.Rules() {
		if r.Shared() {
			failovers[string(r.Owner)]++
		}
	}
	for _, r := range program.Rules() {
		if !r.Shared() {
			continue
		}
		active := r.ActiveStep(x.states[r.Number])
		var types steer.TypeSet
		if failovers[string(r.Owner)] > 1 { // A and AAAA have separate failovers
			types = r.Types()
		}
		if rr, ok := active.Record(apex, r.Owner, types, k.o.Name); ok {
			records = append(records, rr)
		}
	}
	return records
}

// TakeUnpublished returns the apexes of the steered zones whose records or decisions have changed
// since the last call. all is true if local drains have changed, which can affect any zone.
func (k *SnapshotKeeper) TakeUnpublished() (apexes map[wire.Domain]bool, all bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	apexes, all = k.toPublish, k.publishAll
	k.toPublish, k.publishAll = map[wire.Domain]bool{}, false
	return apexes, all
}

// Decisions returns a zone's current failover decisions, even if the zone has expired.
func (k *SnapshotKeeper) Decisions(apex wire.Domain) []wire.RR {
	x := k.readZoneState(apex)
	return k.records(apex, x.states, func(s *steer.FailoverState) bool { return s.Step != "" })
}

// Unreported returns, by apex, the local failover decisions that supersede those published by a
// reachable primary.
func (k *SnapshotKeeper) Unreported() map[wire.Domain][]wire.RR {
	k.mu.Lock()
	defer k.mu.Unlock()
	all := map[wire.Domain][]wire.RR{}
	for apex := range k.toReport {
		var list []wire.RR
		z := k.zones[apex]
		if _, follows := k.copies[z]; follows {
			list = k.records(z.apex, k.served.Load().Zones.Named(z.apex).Steering.States.Slice(), unreported)
		}
		if len(list) > 0 {
			all[apex] = list
		} else {
			delete(k.toReport, apex)
		}
	}
	return all
}

func unreported(s *steer.FailoverState) bool { return s.Ahead && s.Link == failoversync.Connected }

func (k *SnapshotKeeper) records(apex wire.Domain, states []*steer.RuleState, wanted func(*steer.FailoverState) bool) (list []wire.RR) {
	for _, state := range states {
		if state == nil || state.IsDormant() || !wanted(&state.FailoverState) {
			continue
		}
		owner, types := state.Of()
		if rr, ok := state.Record(apex, owner, types, k.o.Name); ok {
			list = append(list, rr)
		}
	}
	return list
}

// Adopt merges the decisions that another server reports for a zone. It ignores those for
// failovers or steps that the zone no longer has.
func (k *SnapshotKeeper) Adopt(apex wire.Domain, records []wire.RR, from string) error {
	all, err := readDecisions(apex, records)
	if err != nil {
		return err
	}
	k.replace(func(n *change) bool {
		z := k.zones[apex]
		if z == nil {
			return false
		}
		for _, r := range n.served(z).Steering.Rules() {
			if active := all.For(r, from); active.Step != "" && r.Shared() {
				err = errors.Join(err, n.adopt(z, r, active))
			}
		}
		return true
	})
	return err
}

func (n *change) adopt(z *steered, r *steer.Rule, reported steer.FailoverState) error {
	was := n.served(z).Steering.States.At(r.Number)
	state, err := r.Merged(was, reported, n.now)
	if err != nil {
		return fmt.Errorf("%s: %w", ownerOf(z.apex, r), err)
	}
	if state.FailoverState != was.Serves() {
		n.remember(z, r.Number, state)
		n.update(z, r.Number)
	}
	return nil
}

// AdoptEarly is like Adopt for a zone that is about to be served, so that even its first answers obey the decisions.
// It applies only to failover=manual.
func (k *SnapshotKeeper) AdoptEarly(apex wire.Domain, records []wire.RR) error {
	all, err := readDecisions(apex, records)
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.early[apex] = all
	return nil
}

// mergeEarly applies the decisions of AdoptEarly to the states that a program has inherited.
func (n *change) mergeEarly(p *steer.LiveProgram, states []*steer.RuleState) {
	all := n.k.early[p.Zone().Domain()]
	if all == nil {
		return
	}
	for i, r := range p.Rules() {
		reported := all.For(r, "")
		if !r.Spec.ByHand || reported.Commands == 0 {
			continue
		}
		if state, err := r.Merged(states[i], reported, n.now); err == nil { // Adopt reports the error when the sender repeats it
			states[i] = state
		}
	}
}

// SetAnnounced replaces the decisions that a copy's primary has sent outside the zone. They count as published. Once
// they are withdrawn, a failover keeps its step, and reports it to the primary unless the zone has it by then.
func (k *SnapshotKeeper) SetAnnounced(apex wire.Domain, records []wire.RR) error {
	all, err := readDecisions(apex, records)
	if err != nil {
		return err
	}
	k.replace(func(n *change) bool {
		z := k.zones[apex]
		if _, follows := k.copies[z]; !follows || reflect.DeepEqual(n.served(z).Steering.Announced, all) {
			return false
		}
		n.writable(z).Announced = all
		n.updateAll(z)
		return true
	})
	return nil
}

// Yield discards the decisions from Unreported that the zone's primary did not accept. It returns
// the commands that would restore them. A command for failover=manual is kept, and reported again.
func (k *SnapshotKeeper) Yield(apex wire.Domain, records []wire.RR) (commands []string) {
	sent, _ := readDecisions(apex, records) // generated locally, so always valid
	k.replace(func(n *change) bool {
		z := k.zones[apex]
		if z == nil {
			return false
		}
		b := n.served(z).Steering
		for i, r := range b.Rules() {
			active := b.ActiveStep(r)
			if active.ByHand && active.By != "" {
				continue
			}
			reported := sent.For(r, "")
			if unreported(&active) && (active.SameDecision(&reported) || !r.Shared()) {
				n.remember(z, i, b.Yielded(r, n.now))
				n.update(z, i)
				commands = append(commands, "geodns failback "+ownerOf(apex, r)+" --to "+active.Step)
			}
		}
		return true
	})
	return commands
}

func (k *SnapshotKeeper) logOverruled(zone, name string, lost, won *steer.FailoverState) {
	text := func(s *steer.FailoverState) string {
		return fmt.Sprintf("%s (after %d operator commands, then %d automatic switches), %s", s.Step, s.Commands, s.Turns, report.Why(s))
	}
	k.o.Log.Warn("failover decision overruled by another name server", "event", "failover-overruled",
		"name", name, "zone", zone, "lost", text(lost), "won", text(won))
}

// readDecisions reads the records that another server reports for a zone.
func readDecisions(apex wire.Domain, records []wire.RR) (steer.Decisions, error) {
	all := steer.Decisions{}
	subtree := slices.Concat([]byte(steer.StateLabel), []byte(apex))
	for _, rr := range records {
		text, ok := wire.JoinText(rr.Data)
		s, problems := steertxt.ParseState(text, steertxt.Origin{Apex: []byte(apex), Lenient: true})
		stateRecord := ok && rr.Type == wire.TypeTXT && wire.HasSuffix(rr.Owner, subtree)
		namesStep := s.Active != "" && !s.Drain
		if !stateRecord || !namesStep || steertxt.Failed(problems) {
			return nil, fmt.Errorf("%s: not a valid failover decision", wire.NameString(rr.Owner))
		}
		owner := string(rr.Owner[:len(rr.Owner)-len(subtree)])
		all[owner] = append(all[owner], s)
	}
	return all, nil
}
