package history

import (
	"cmp"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/status/record"
)

// meter divides periods for one subject.
type meter struct {
	up, down, drained spans
	tallies           []tally
}

func (ev *evidence) newMeter(subject record.Subject) meter {
	v := ev.judge(subject)
	down := v.outage()
	return meter{up: v.up.without(v.drained), down: down, drained: v.drained.without(down), tallies: ev.tallies[subject]}
}

func (m meter) divide(period span) control.Shares {
	up, down := m.up.within(period).length(), m.down.within(period).length()
	for _, t := range m.tallies {
		if inside := min(period.to, t.hour+record.Hour) - max(period.from, t.hour); inside > 0 {
			brief := min(up, t.total*inside/record.Hour)
			up, down = up-brief, down+brief
		}
	}
	s := control.Shares{Down: seconds(down), Drained: seconds(m.drained.within(period).length())}
	// Up is what remains, so that rounding shows no unknown second in a period that was seen whole.
	s.Unknown = seconds(period.length() - up - down - m.drained.within(period).length())
	if up > 0 {
		s.Up = max(0, seconds(period.length())-s.Down-s.Drained-s.Unknown)
	}
	return s
}

// listWatched returns the subjects of a kind that some server knew of during a period.
func (ev *evidence) listWatched(kind record.Kind, period span) []record.Subject {
	return slices.DeleteFunc(ev.listSubjects(kind), func(s record.Subject) bool {
		// Those that came later are unknown in the period, and those that left earlier are of no interest.
		return !slices.ContainsFunc(ev.witnesses, func(w *witness) bool { return len(w.watched[s].after(period.from)) > 0 })
	})
}

// measure returns the availability of some sites or nodes.
func (ev *evidence) measure(subjects []record.Subject, period span) []control.Availability {
	list := []control.Availability{}
	for _, s := range subjects {
		a := control.Availability{IDs: ev.listIDs([]record.Subject{s}), Shares: ev.newMeter(s).divide(period)}
		if s.Kind == record.Site {
			a.Title = ev.titleOfSite(s.ID)
		}
		list = append(list, a)
	}
	return list
}

// listFirstNames is like listWatched, for the names that stand for all steered names.
func (ev *evidence) listFirstNames(period span) []string {
	subjects := slices.Concat(ev.listWatched(record.Name, period), ev.listWatched(record.UncheckedName, period))
	return slices.Compact(slices.Sorted(slices.Values(lists.Map(subjects, func(s record.Subject) string { return s.ID }))))
}

// measureNames returns one entry for all names with the same figures, worst first.
func (ev *evidence) measureNames(period span, wanted func(name string) bool) []control.Availability {
	byShares := map[control.Shares][]string{}
	for _, first := range ev.listFirstNames(period) {
		if names := slices.DeleteFunc(slices.Clone(ev.peers[first]), func(name string) bool { return !wanted(name) }); len(names) > 0 {
			shares := ev.newMeter(record.Subject{Kind: record.Name, ID: first}).divide(period)
			byShares[shares] = append(byShares[shares], names...)
		}
	}
	list := []control.Availability{}
	for shares, names := range byShares {
		slices.Sort(names)
		list = append(list, control.Availability{IDs: names, Shares: shares})
	}
	slices.SortFunc(list, func(a, b control.Availability) int {
		return cmp.Or(cmp.Compare(b.Down, a.Down), cmp.Compare(len(b.IDs), len(a.IDs)), cmp.Compare(a.IDs[0], b.IDs[0]))
	})
	return list
}
