package publish

import (
	"cmp"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// zoneSets holds the apexes of the zones that depend on each name. No set is empty.
type zoneSets map[wire.Domain]map[wire.Domain]bool

func (s zoneSets) add(name, apex wire.Domain) {
	if s[name] == nil {
		s[name] = map[wire.Domain]bool{}
	}
	s[name][apex] = true
}

func (s zoneSets) remove(name, apex wire.Domain) {
	delete(s[name], apex)
	if len(s[name]) == 0 {
		delete(s, name)
	}
}

// withVersion returns the version of a served zone that with= resolves to, or nil. The caller must hold
// ps.mu.
func (ps *Programs) withVersion(apex wire.Domain) *zone.Zone {
	return cmp.Or(ps.withVersions[apex], serving(ps.conditions, apex))
}

// updateWithVersion decides which version of d's zone with= resolves to from now on, and records that in ps.withVersions.
// If d changes no sites, nodes or checks, the version stays the same, so that the dependent zones need no recompiling.
// The version is nil if d takes the zone out of service. The caller must hold ps.mu.
func (ps *Programs) updateWithVersion(d *draft) (version *zone.Zone, unchanged bool) {
	if len(ps.dependents[d.apex]) == 0 || d.changed == nil || steer.Declares(d.zone, d.changed) {
		delete(ps.withVersions, d.apex)
		if version = d.zone; ps.memo.hasLent(d.apex) {
			version = ps.memo.lender(d.zone) // its dependents have just been compiled
		}
		if version != d.zone {
			ps.withVersions[d.apex] = version
		}
		return version, false
	}
	version = ps.withVersion(d.apex)
	ps.withVersions[d.apex] = version
	return version, version != nil
}

// relink updates ps.dependents when a zone's program is replaced. Either program may be nil. The
// caller must hold ps.mu.
func (ps *Programs) relink(apex wire.Domain, old, next *steer.Program) {
	if old != nil {
		for _, with := range old.With() {
			ps.dependents.remove(with, apex)
		}
	}
	if next != nil {
		for _, with := range next.With() {
			ps.dependents.add(with, apex)
		}
	}
}

// Dependents returns the names of the zones that refer to apex in with=.
func (ps *Programs) Dependents(apex wire.Domain) (names []string) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for dependent := range ps.dependents[apex] {
		names = append(names, dependent.String())
	}
	slices.Sort(names)
	return names
}

// lends reports whether the zone "to" may refer to apex in with=. In addition to what the rules
// allow, it accepts a removed secondary zone that came from one of the referring zone's primaries.
func (ps *Programs) lends(apex, to wire.Domain) bool {
	if ok := ps.o.Rules.Lends(apex, to); ok || ps.o.Store == nil || ps.o.Rules.ZoneSettings(apex).Copy {
		return ok
	}
	if info, err := ps.o.Store.Zone(apex); err != nil || info.Removed.IsZero() || !WasTransferred(&info) {
		return false
	}
	t, _, _ := ps.o.Store.Timers(apex) // on error, t is empty and matches no primary
	return ps.o.Rules.HasPrimary(to, t.Primary)
}
