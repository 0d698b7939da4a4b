package zonedir

import (
	"slices"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// A refused parent keeps its served delegation. If its file ends that delegation, the removal of the subzone would leave
// all its names without an answer, although the author has moved them. So even a confirmed removal waits for that file.

// merges finds those parents.
type merges struct {
	*reconciler
	readings []reading
	refused  map[wire.Domain]bool // as from findHeld
	missing  map[wire.Domain]bool
	// delegations has the keys of the NS records in a refused file, by apex.
	delegations map[wire.Domain]map[string]bool
}

func (t *reconciler) newMerges(away []string, readings []reading) *merges {
	m := &merges{t, readings, t.findHeld(readings), map[wire.Domain]bool{}, map[wire.Domain]map[string]bool{}}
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
	why = ", and the last confirmation failed, because the change of " + parent.String() + " that ends the delegation was refused"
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

// findRefusedParent returns the zone whose refused file ends the delegation of a missing zone, or of one above it.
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
		if _, isRefused := m.refused[apex]; isRefused && m.endsDelegation(served, cut) {
			return apex
		}
		return ""
	}
	return ""
}

// endsDelegation reports whether a parent's file lacks one of the NS records that it serves for a subzone.
func (m *merges) endsDelegation(served *zone.Zone, cut wire.Domain) bool {
	delegation := served.Set([]byte(cut), wire.TypeNS)
	return slices.ContainsFunc(delegation.AppendTo(nil, []byte(cut)), func(rr wire.RR) bool {
		return !m.readDelegations(served.Domain())[zone.RecordKey(&rr)]
	})
}

// readDelegations reads the file, because one with a syntax error has no version.
func (m *merges) readDelegations(apex wire.Domain) map[string]bool {
	if m.delegations[apex] == nil {
		keys := map[string]bool{}
		m.parseAgain(m.root, m.owners[apex], func(rr *wire.RR, _ zonefile.Pos) error {
			if rr.Type == wire.TypeNS {
				keys[zone.RecordKey(rr)] = true
			}
			return nil
		})
		m.delegations[apex] = keys
	}
	return m.delegations[apex]
}
