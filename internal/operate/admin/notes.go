package admin

import (
	"slices"
	"strings"

	"geodns/internal/base/plain"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/world"
)

// The notes describe setups that may be intended. They are no problems, because a problem changes the
// headline and the incidents of a server that works as it always did.

// maxInNote limits the names or checks that one note lists, so that it fits the short status.
const maxInNote = 3

// uncheckedNote returns one note for all policies that probe nothing and do not say so with check=none, or nil.
func uncheckedNote(w *world.World) []string {
	var failovers, others []string
	for s := range w.Zones.Each {
		if s.Steering == nil {
			continue
		}
		for _, r := range s.Steering.Rules() {
			if r.Spec.Tags.Has("check") {
				continue
			}
			name := strings.TrimSuffix(wire.NameString(slices.Concat(r.Owner, s.Apex())), ".")
			if r.FailsOver() {
				failovers = append(failovers, name)
			} else {
				others = append(others, name)
			}
		}
	}
	slices.Sort(failovers)
	slices.Sort(others)
	// A failover without probes is the most likely mistake, so it comes first.
	others = slices.DeleteFunc(others, func(name string) bool { _, found := slices.BinarySearch(failovers, name); return found })
	names := slices.Concat(slices.Compact(failovers), slices.Compact(others))
	if len(names) == 0 {
		return nil
	}
	return []string{"a policy without check= probes nothing, so dead nodes stay in the answers of " + plain.List(names, maxInNote) +
		"; write v=steer2 with a check such as check=http, or with check=none if you want no probes"}
}

// redirectNotes returns one note for each way in which probes end at a redirect.
func redirectNotes(all []monitor.Redirected) (notes []string) {
	const follow = "; write v=check2 to follow redirects that stay on the node"
	var failing, passing, away []string
	for _, r := range all {
		check := r.Check + " in " + strings.TrimSuffix(r.Zone, ".")
		switch {
		case r.Follows:
			away = append(away, check)
		case r.Passes:
			passing = append(passing, check)
		default:
			failing = append(failing, check)
		}
	}
	add := func(checks []string, text string) {
		if len(checks) > 0 {
			notes = append(notes, "probes of check "+plain.List(slices.Compact(checks), maxInNote)+" "+text)
		}
	}
	add(failing, "fail at a redirect"+follow)
	add(passing, "pass at a redirect, and do not reach the application"+follow)
	add(away, "end at a redirect that leads away from the node, so the application is not probed; "+
		"set path= or host= to a page that the node serves")
	return notes
}

// oldMemberNote returns one note for the servers that serve zones whose steering records they cannot read, or nil.
func oldMemberNote(servers []string) []string {
	if len(servers) == 0 {
		return nil
	}
	return []string{"the release on " + plain.List(servers, maxInNote) + " cannot read version 2 of the steering records, " +
		"so it does not steer those names and answers with dead nodes too; upgrade geodns there"}
}

// probeNotes returns control.Nodes.Notes.
func (nr *nodeReader) probeNotes(w *world.World) []string {
	return slices.Concat(oldMemberNote(unableToSteer(oldMembers(nr.Fleet), w)), redirectNotes(nr.Monitor.Redirects()), uncheckedNote(w))
}
