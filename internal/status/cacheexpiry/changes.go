package cacheexpiry

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// name is an owner, relative to its zone's apex. Both are in wire form.
type name struct {
	apex wire.Domain
	rel  string
}

// changes finds the names whose offers may differ between one Snapshot and the next.
type changes struct {
	// zoneOf holds the apex of each served rule that has targets.
	zoneOf map[*steer.Rule]wire.Domain
	// users lists the rules that depend on each verdict slot. Those that are not in zoneOf are stale.
	users [][]*steer.Rule
}

// between returns the names to examine, and follows the rules of is. plain is false to skip the new zones
// that have no steering.
func (c *changes) between(was, is *snapshot.Snapshot, plain bool) map[name]bool {
	names := map[name]bool{}
	c.eachJudged(was, is, func(r *steer.Rule) { names[name{c.zoneOf[r], string(r.Owner)}] = true })
	is.Zones.EachChanged(was.Zones, func(old, z *snapshot.Served) {
		apex := z.Domain()
		note := func(rel []byte) { names[name{apex, string(rel)}] = true }
		if old.Zone != nil || z.Steering != nil || plain {
			zone.EachChanged(old.Zone, z.Zone, note)
		}
		steer.EachChanged(old.Steering, z.Steering, func(r *steer.Rule) {
			note(r.Owner)
			c.follow(r, old.Steering, z.Steering, apex)
		})
	})
	return names
}

// eachJudged calls f for the rules with a target whose verdict or share has changed.
func (c *changes) eachJudged(was, is *snapshot.Snapshot, f func(*steer.Rule)) {
	changed := func(slot uint32) {
		if int(slot) < len(c.users) {
			c.users[slot] = slices.DeleteFunc(c.users[slot], c.stale)
			for _, r := range c.users[slot] {
				f(r)
			}
		}
	}
	is.Verdicts.EachChanged(was.Verdicts, changed)
	if was.Verdicts == is.Verdicts || (!was.Verdicts.Shared() && !is.Verdicts.Shared()) {
		return
	}
	for slot := range uint32(len(c.users)) {
		if was.Verdicts.Share(slot) != is.Verdicts.Share(slot) {
			changed(slot)
		}
	}
}

func (c *changes) stale(r *steer.Rule) bool { return c.zoneOf[r] == "" }

// follow updates the slots of a rule, which is from old or b.
func (c *changes) follow(r *steer.Rule, old, b *steer.LiveProgram, apex wire.Domain) {
	if b == nil || b.Slots == nil || !slices.Contains(slices.Collect(b.RulesAt(r.Owner)), r) {
		delete(c.zoneOf, r)
		return
	}
	known := !c.stale(r) && old != nil && old.Slots != nil
	r.EachTarget(func(local uint32) {
		c.zoneOf[r] = apex
		if !known || int(local) >= len(old.Slots) || old.Slots[local] != b.Slots[local] {
			c.use(b.Slots[local], r)
		}
	})
}

func (c *changes) use(slot uint32, r *steer.Rule) {
	if int(slot) >= len(c.users) {
		c.users = append(c.users, make([][]*steer.Rule, int(slot)+1-len(c.users))...)
	}
	list := c.users[slot]
	if n := len(list); n > 0 && list[n-1] == r {
		return
	}
	if len(list) == cap(list) {
		list = slices.DeleteFunc(list, c.stale)
		list = slices.Grow(list, len(list)/4+1) // amortise the pruning
	}
	c.users[slot] = append(list, r)
}

// eachShadowed calls f for the names that a new zone hides in the zone above it.
func eachShadowed(was, is *snapshot.Snapshot, f func(name)) {
	is.Zones.EachChanged(was.Zones, func(_, z *snapshot.Served) {
		var apex wire.Name
		if was.Zones.Get(z.Apex()) != nil || !apex.Set(z.Apex()) {
			return
		}
		parent, _ := was.Zones.Find(&apex, true)
		if parent == nil || parent.Zone == nil {
			return
		}
		if node, ok := parent.Zone.Find(z.Apex()); ok && !node.HasChildren() {
			f(name{parent.Domain(), string(node.Rel())})
		} else if ok {
			zone.EachChanged(nil, parent.Zone, func(rel []byte) {
				if wire.HasSuffix(slices.Concat(rel, parent.Apex()), z.Apex()) {
					f(name{parent.Domain(), string(rel)})
				}
			})
		}
	})
}
