package zonedir

import (
	"slices"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// A refused parent keeps its served version. If its file ends a subzone's delegation or takes over its names, the removal of
// that subzone would leave them without an answer, although the author has moved them. So even a confirmed removal waits for that file.

// merges finds those parents.
type merges struct {
	*reconciler
	readings []reading
	refused  map[wire.Domain]bool // as from findHeld
	missing  map[wire.Domain]bool
	parents  map[wire.Domain]*parentFile
}

// parentFile is what a refused file says about its subzones.
type parentFile struct {
	delegations map[string]bool      // the keys of its NS records
	takesOver   map[wire.Domain]bool // the missing zones in which it has a new RRset
}

func (t *reconciler) newMerges(away []string, readings []reading) *merges {
	m := &merges{t, readings, t.findHeld(readings), map[wire.Domain]bool{}, map[wire.Domain]*parentFile{}}
	if len(m.refused) == 0 {
		return m
	}
	for _, name := range slices.Concat(away, t.Absent()) { // a confirmation scans only its own zone
		m.missing[t.files[name].apex] = true
	}
	return m
}

// whyKept is like reconciler.whyKept, for a removal that has been confirmed.
func (m *merges) whyKept(child wire.Domain) (why, remedy string) {
	parent := m.findRefusedParent(child)
	if parent == "" {
		return "", ""
	}
	// The status keeps this text after the parent's change is served, so it must stay true.
	why = ", and the last confirmation failed, because the change of " + parent.String() + " that replaces the subzone was refused"
	then := "; then run " + publish.ConfirmCommand(child.String())
	i := slices.IndexFunc(m.readings, func(r reading) bool { return r.Apex == parent && r.Risk != nil })
	if i < 0 {
		return why, "if geodns status still lists that file, correct it" + then
	}
	r := &m.readings[i]
	why += ": that change " + r.Risk.Harm
	if r.hasOnlyWaitingRisk() && r.Risk.Wait.IsForRemoval { // that removal may wait for the parent too
		return why, "check the held changes in geodns status; to accept them all, run geodns reload --force"
	}
	return why, "if that change is still held, correct it, or accept it with " + publish.ConfirmCommand(parent.String()) + then
}

// findRefusedParent returns the zone whose refused file takes the place of a missing zone, or of one above it.
func (m *merges) findRefusedParent(child wire.Domain) wire.Domain {
	if m.Serving == nil || len(m.refused) == 0 {
		return ""
	}
	cut := child
	for above := wire.Parent([]byte(child)); above != nil; above = wire.Parent(above) {
		apex := wire.Domain(above)
		if m.missing[apex] {
			cut = apex
			continue
		}
		served := m.Serving(apex)
		if served == nil {
			continue
		}
		if _, isRefused := m.refused[apex]; isRefused && m.takesPlace(served, cut) {
			return apex
		}
		return ""
	}
	return ""
}

// takesPlace reports whether a parent's file has new records in a subzone, or lacks one of the NS records that it serves for it.
func (m *merges) takesPlace(served *zone.Zone, cut wire.Domain) bool {
	f := m.readParent(served)
	delegation := served.Set([]byte(cut), wire.TypeNS)
	isDeleted := func(rr wire.RR) bool { return !f.delegations[zone.RecordKey(&rr)] }
	return f.takesOver[cut] || slices.ContainsFunc(delegation.AppendTo(nil, []byte(cut)), isDeleted)
}

// readParent reads the file, because one with a syntax error has no version.
func (m *merges) readParent(served *zone.Zone) *parentFile {
	apex := served.Domain()
	if f := m.parents[apex]; f != nil {
		return f
	}
	f := &parentFile{delegations: map[string]bool{}, takesOver: map[wire.Domain]bool{}}
	m.parseAgain(m.root, m.owners[apex], func(rr *wire.RR, _ zonefile.Pos) error {
		if rr.Type == wire.TypeNS {
			f.delegations[zone.RecordKey(rr)] = true
		}
		owner := wire.AppendLower(nil, rr.Owner)
		for name := owner; len(name) > len(apex); name = wire.Parent(name) {
			if m.missing[wire.Domain(name)] && served.Set(owner, rr.Type).Records == nil {
				f.takesOver[wire.Domain(name)] = true
			}
		}
		return nil
	})
	m.parents[apex] = f
	return f
}
