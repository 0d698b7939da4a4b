package overview

import (
	"slices"

	"geodns/internal/control"
)

// This file covers the members that were stopped on purpose, as for a reboot.

// quietStops returns the stops that are no reason for a warning yet.
func (fv *fleetView) quietStops() []control.FleetStop {
	if fv.Status.Fleet == nil {
		return nil
	}
	return where(fv.Status.Fleet.Stopped, func(x control.FleetStop) bool { return x.QuietUntil.After(fv.Now) })
}

// wasStopped reports whether a quiet stop explains the silence of a server.
func (fv *fleetView) wasStopped(name string) bool {
	return slices.ContainsFunc(fv.quietStops(), func(x control.FleetStop) bool { return x.Name == name })
}

// stoppedServers reports the quiet stops as one incident, because a consequence may need them all as its cause.
func stoppedServers(s *survey) []control.Incident {
	stops := s.fleet.quietStops()
	if len(stops) == 0 {
		return nil
	}
	x := control.Incident{Kind: kindStopped}
	for _, stop := range stops {
		x.Subjects = append(x.Subjects, stop.Name)
		x.Headline = sentences(x.Headline, "The name server "+stop.Name+" was stopped at "+s.clock.format(stop.At)+".")
	}
	next := slices.MinFunc(stops, func(a, b control.FleetStop) int { return a.QuietUntil.Compare(b.QuietUntil) })
	x.Headline += " This becomes a warning at " + s.clock.deadline(next.QuietUntil) + "."
	x.Advice = []control.Advice{
		users("No.", "Resolvers try the other name servers."),
		done("It sends no notification for now.", "Any other fault is reported as usual."),
		todo("Nothing, if this is a restart.", "Before you stop another server, run:", s.CLI.Command("status", "--wait-safe")),
	}
	return []control.Incident{x}
}

// calmStops judges the consequences of a planned stop again, because only link finds that fact.
func calmStops(s *survey, list []finding) {
	i := slices.IndexFunc(list, func(x finding) bool { return x.Kind == kindStopped })
	if i < 0 {
		return
	}
	for j := range list {
		x := &list[j]
		x.followsStop = x.Cause == list[i].ID
		if level := chooseLevel(s.kinds[x.Kind], x.facts); level != x.Level {
			x.Level = level
			x.Advice = nil // it is about a repair
		}
	}
	// The stop goes before its consequences, which now have the same level.
	slices.SortStableFunc(list, func(a, b finding) int {
		if a.Level == b.Level && a.Level == control.LevelPlanned {
			return trueFirst(a.Cause == "", b.Cause == "")
		}
		return a.compare(b)
	})
}
