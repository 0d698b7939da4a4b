package publish

import (
	"cmp"
	"context"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// zonesAtOnce limits the zones whose generated versions enter one Snapshot. Meanwhile their updates wait, and those of the zones
// that share a lock with them.
const zonesAtOnce = 128

// planner returns a version that this server makes by itself, without its Zone and without the change of the SOA,
// or nil if none is needed. It is called under the zone's lock.
type planner func(cur *zone.Zone) *Version

// generate is like Edit for one version that this server makes by itself.
func (p *Publisher) generate(apex wire.Domain, k Kind, plan planner) error {
	defer p.locks.lock(apex)()
	d, err := p.prepareGenerated(apex, k, plan)
	if d == nil {
		return err
	}
	return p.finish(d)
}

// generateAll is like generate with KindState for each zone, but many zones share a Snapshot. It passes each zone's result
// to done, without the zone's lock, and stops early if ctx is done.
func (p *Publisher) generateAll(ctx context.Context, apexes []wire.Domain, plan planner, done func(wire.Domain, error)) {
	for part := range slices.Chunk(apexes, zonesAtOnce) {
		if ctx.Err() != nil {
			return
		}
		for _, apex := range part {
			p.Storage.WaitStored(apex) // so that a slow disk does not keep all these zones locked
		}
		results, unserved := p.generateTogether(part, plan)
		for _, apex := range unserved {
			results[apex] = p.generate(apex, KindState, plan) // finish does not say which zone had which error
		}
		for _, apex := range part {
			done(apex, results[apex])
		}
	}
}

// generateTogether returns the errors of the zones that got no draft, and the zones whose drafts could not be finished.
func (p *Publisher) generateTogether(apexes []wire.Domain, plan planner) (results map[wire.Domain]error, unserved []wire.Domain) {
	defer p.locks.lock(apexes...)()
	results = map[wire.Domain]error{}
	var drafts []*draft
	for _, apex := range apexes {
		d, err := p.prepareGenerated(apex, KindState, plan)
		if results[apex] = err; d != nil {
			drafts = append(drafts, d)
		}
	}
	if len(drafts) == 0 || p.finish(drafts...) == nil {
		return results, nil
	}
	for _, d := range drafts {
		if p.Serving(d.apex) == d.cur {
			unserved = append(unserved, d.apex)
		}
	}
	return results, unserved
}

// prepareGenerated returns a draft that is ready for finish, or nil. The caller holds the zone's lock.
func (p *Publisher) prepareGenerated(apex wire.Domain, k Kind, plan planner) (*draft, error) {
	var failed error
	d, _, err := p.beginEdit(apex, k, func(cur *zone.Zone) []Version {
		if v := plan(cur); v != nil {
			if v.Zone, v.Changes, failed = Advance(cur, cmp.Or(v.Changes, &zone.Changeset{})); failed == nil {
				return []Version{*v}
			}
		}
		return nil
	})
	return d, cmp.Or(failed, err)
}

// keepRules gives a draft the served rules, and reports whether the changes allow that.
func (ps *Programs) keepRules(d *draft, c *zone.Changeset) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	d.program = ps.conditions.Snapshot().Zones.Named(d.apex).Program().KeepRules(d.zone, c)
	return d.program != nil
}
