package history

import (
	"cmp"
	"maps"
	"slices"

	"geodns/internal/control"
	"geodns/internal/status/record"
)

// tally is the brief outages of one subject in one hour, which the servers have only counted.
type tally struct {
	hour  record.Time
	count int
	total record.Time
}

// findTallies returns each subject's tallies, oldest first. Of the servers that ran in an hour, the median decides.
func (ev *evidence) findTallies() map[record.Subject][]tally {
	type key struct {
		record.Subject
		hour record.Time
	}
	counts := map[key][]tally{} // by witness
	for i, w := range ev.witnesses {
		for subject, g := range subjectsOf(w.counted) {
			k := key{subject, g.At}
			if counts[k] == nil {
				counts[k] = make([]tally, len(ev.witnesses))
			}
			counts[k][i].count += g.Count
			counts[k][i].total += g.Total
		}
	}
	all := map[record.Subject][]tally{}
	for k, byWitness := range counts {
		var votes []tally
		for i, w := range ev.witnesses {
			if byWitness[i].count > 0 || w.alert.within(span{k.hour, k.hour + record.Hour}).length() > record.Hour/2 {
				votes = append(votes, byWitness[i])
			}
		}
		slices.SortStableFunc(votes, func(a, b tally) int { return cmp.Compare(a.total, b.total) })
		if median := votes[(len(votes)-1)/2]; median.count > 0 {
			median.hour = k.hour
			all[k.Subject] = append(all[k.Subject], median)
		}
	}
	for _, list := range all {
		slices.SortFunc(list, func(a, b tally) int { return cmp.Compare(a.hour, b.hour) })
	}
	return all
}

// findFlapping returns an episode for each day on which outages were only counted.
func (ev *evidence) findFlapping() (list []*episode) {
	bySubject := func(a, b record.Subject) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.ID, b.ID)) }
	for _, subject := range slices.SortedFunc(maps.Keys(ev.tallies), bySubject) {
		var e *episode
		for _, t := range ev.tallies[subject] {
			if e == nil || e.from/record.Day != t.hour/record.Day {
				e = &episode{kind: control.EpisodeFlapping, span: span{from: t.hour}, subjects: []record.Subject{subject}}
				list = append(list, e)
			}
			e.to = t.hour + record.Hour
			e.count += t.count
			e.off += t.total
		}
	}
	return list
}
