package zonedir

import (
	"bytes"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
)

// A refused parent keeps its served delegation. If its file ends that delegation, the removal of the subzone would leave
// all its names without an answer, although the author has moved them. So even a confirmed removal waits for that file.

// keepSubzonesOf notes the missing files whose zones must stay, because a parent's file has been refused.
func (t *reconciler) keepSubzonesOf(parent *contender, away []string) {
	if t.Serving == nil || len(away) == 0 {
		return
	}
	served := t.Serving(parent.Apex)
	if served == nil {
		return
	}
	for _, name := range away {
		child := []byte(t.files[name].apex)
		if !t.forces(name) || len(child) <= len(parent.Apex) || !served.Contains(child) {
			continue
		}
		delegation := served.Set(child, wire.TypeNS).Records
		if delegation != nil && !bytes.Equal(delegation, parent.asRead.Zone.Set(child, wire.TypeNS).Records) {
			t.refusedParents[name] = parent.Result
		}
	}
}

// describeRefusedParent is like whyKept, for a zone that keepSubzonesOf has noted.
func describeRefusedParent(child wire.Domain, parent *Result) (why, remedy string) {
	why = ", but " + parent.Apex.String() + " still delegates the zone, because its change is held"
	if parent.Risk != nil {
		why += ": that change " + parent.Risk.Harm
	}
	if parent.hasOnlyWaitingRisk() && parent.Risk.Wait.IsForRemoval { // that removal may wait for the parent too
		return why, "to confirm all removals at once, run geodns reload --force"
	}
	remedy = "correct that file, or accept it with " + publish.ConfirmCommand(parent.Apex.String()) + "; then run " + publish.ConfirmCommand(child.String())
	return why, remedy
}
