package monitor

import (
	"net/netip"
	"slices"

	"geodns/internal/steer"
)

// bindings remembers the bound programs, and the networks that they place at this server's site.
//
// Invariant: vicinity counts each network of each binding once, and each target with Key.Near once.
type bindings struct {
	site     string // see Options.Site
	vicinity vicinity
	// byFirstSlot is keyed by a pointer to the program's first slot, since callers identify a bound
	// program only by its slice of slots.
	byFirstSlot map[*uint32]binding
}

// binding records what Unbind needs to release a program, apart from its slots.
type binding struct {
	nets    []netip.Prefix // networks of this server's site
	retired []uint32       // local slots that have already been released
	written []*int         // the counts in writtenCount that the program has raised
}

// writtenCount counts the bound checks of a target that spell out every= or rise=. If the value is the default, they
// share the target with checks that do not.
type writtenCount struct{ every, rise int }

// noteWritten adds a program's checks to the writtenCount of their targets.
func (b *binding) noteWritten(p *steer.Program, slots []uint32, targets *targetSet) {
	raise := func(count *int, written bool) {
		if written {
			*count++
			b.written = append(b.written, count)
		}
	}
	for i, slot := range slots {
		written := p.Checks[p.Targets[i].Check].Written()
		raise(&targets.bySlot[slot].written.every, written.Every)
		raise(&targets.bySlot[slot].written.rise, written.Rise)
	}
}

func newBindings(site string) *bindings {
	return &bindings{site: site, vicinity: vicinity{}, byFirstSlot: map[*uint32]binding{}}
}

// open returns the binding of a new program. Call put once its slots are known.
func (bs *bindings) open(p *steer.Program) binding {
	b := binding{nets: netsOf(p, bs.site)}
	bs.vicinity.count(1, b.nets...)
	return b
}

func (bs *bindings) put(slots []uint32, b binding) { bs.byFirstSlot[&slots[0]] = b }

// take removes a binding, so that it can be put back under a longer slice. Its networks still count.
func (bs *bindings) take(slots []uint32) binding {
	b := bs.byFirstSlot[&slots[0]]
	delete(bs.byFirstSlot, &slots[0])
	return b
}

// close removes a binding and its networks.
func (bs *bindings) close(slots []uint32) binding {
	b := bs.take(slots)
	bs.vicinity.count(-1, b.nets...)
	for _, count := range b.written {
		*count--
	}
	return b
}

// retire notes that slots[i] is released for each i in locals.
func (bs *bindings) retire(slots, locals []uint32) {
	b := bs.byFirstSlot[&slots[0]]
	b.retired = append(b.retired, locals...)
	bs.put(slots, b)
}

// markNear sets Key.Near in the keys of a program's targets.
func (bs *bindings) markNear(p *steer.Program, keys []Key) {
	near := neighbours(p, bs.site)
	for i, t := range p.Targets {
		keys[i].Near = near(t.Addr)
	}
}

// unretired returns the slots to which the program still has a reference.
func (b binding) unretired(slots []uint32) []uint32 {
	slices.Sort(b.retired)
	used := make([]uint32, 0, len(slots))
	for local, slot := range slots {
		if _, retired := slices.BinarySearch(b.retired, uint32(local)); !retired {
			used = append(used, slot)
		}
	}
	return used
}

// SetSite sets this server's site (see Options.Site). It applies to programs bound from now on.
func (m *Monitor) SetSite(site string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.bindings.site = site
}

// SiteDeclared reports whether any bound program declares this server's site.
func (m *Monitor) SiteDeclared() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.bindings.vicinity) > 0
}
