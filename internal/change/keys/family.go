package keys

import (
	"fmt"
	"sync"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/config"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/world"
)

// This file handles a parent and a child zone that are both served here.

// enclosing returns the closest served zone above apex, or nil, and what it has for that name.
func enclosing(w *world.World, apex []byte) (*zone.Zone, zone.Match) {
	var name wire.Name
	if len(apex) == 1 || !name.Set(wire.Parent(apex)) {
		return nil, zone.Match{}
	}
	s, _ := w.Zones.Find(&name, false)
	if s == nil || s.Zone == nil || !name.Set(apex) {
		return nil, zone.Match{}
	}
	return s.Zone, s.Zone.Lookup(&name)
}

func setAt(z *zone.Zone, name []byte, t wire.Type) (set zone.RRset) {
	if z.Contains(name) {
		if node, ok := z.Find(name); ok {
			set, _ = node.Set(t)
		}
	}
	return set
}

// childFaults finds the children that resolvers reject once their parent is secure.
type childFaults struct {
	mu       sync.Mutex
	byParent map[string][]string
	stale    time.Time
}

// of returns what is wrong with a zone's children. With many zones, the result may lag.
func (f *childFaults) of(parent string, w *world.World, cfg *config.Config) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Now().Before(f.stale) {
		return f.byParent[parent]
	}
	const perZone, few = 100 * time.Microsecond, 100
	f.byParent = map[string][]string{}
	for s := range w.Zones.Each {
		z, m := enclosing(w, s.Apex())
		if !dnssec.Managed(z) || s.Zone == nil {
			continue
		}
		above, name := wire.NameString(z.Apex()), wire.NameString(s.Apex())
		switch {
		case name == cfg.Catalog.Produce, cfg.Consumes(name):
		case m.Kind != zone.Cut:
			f.byParent[above] = append(f.byParent[above], fmt.Sprintf("zone %s is served here but not delegated, which validating resolvers reject; add its NS records to %s", name, above))
		case m.Label == 0 && !s.Zone.Signed() && setAt(z, s.Apex(), wire.TypeDS).Records != nil:
			f.byParent[above] = append(f.byParent[above], fmt.Sprintf("zone %s has a DS but is not signed, which validating resolvers reject; remove the DS from %s", name, above))
		}
	}
	for above, list := range f.byParent {
		f.byParent[above] = plain.Top(list)
	}
	f.stale = time.Now().Add(time.Duration(w.Zones.Len()-few) * perZone)
	return f.byParent[parent]
}

// childRecords returns the DS records to set for the zones below e.
func (k *Keeper) childRecords(e *entry) (list []wire.RR) {
	for _, child := range k.below[e.state.Zone] {
		s, apex := &child.state, apexOf(child.state.Zone)
		switch {
		case k.Settings.Secondary(apex): // another primary may replace its keys
		case s.Withdrawn:
			list = append(list, wire.RR{Owner: apex, Type: wire.TypeDS})
		case s.active():
			for _, one := range s.offered() {
				list = append(list, wire.RR{Owner: apex, Type: wire.TypeDS, TTL: keyTTL, Data: one.digest(s.Zone)})
			}
		}
	}
	return list
}

// releaseChildren leaves the DS of a former signed child to its parent's file, once the child has
// moved away or has another signer.
func (k *Keeper) releaseChildren(e *entry) {
	for _, child := range k.below[e.state.Zone] {
		if s := child.state; s.Withdrawn && !s.active() {
			if served := k.World.Load().Zones.Get(apexOf(s.Zone)); served == nil || served.Zone != nil && dnssec.Presigned(served.Zone) {
				s.Withdrawn = false
				child.unsaved = k.commit(child, s)
			}
		}
	}
}

// droppedDS returns a problem if a zone has become a secondary, and lost the DS that was set here.
func (k *Keeper) droppedDS(s *state) []string {
	apex := apexOf(s.Zone)
	z, m := enclosing(k.World.Load(), apex)
	if !s.HasDS || !dnssec.Managed(z) || m.Kind != zone.Cut || m.Label != 0 || setAt(z, apex, wire.TypeDS).Records != nil {
		return nil
	}
	return []string{"this server sets no DS for a secondary zone, so resolvers do not validate it; add the DS to " + wire.NameString(z.Apex())}
}
