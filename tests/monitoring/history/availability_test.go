package history

import (
	"slices"
	"time"

	"geodns/internal/control"
)

// state is a column of the availability.
type state string

const (
	up      state = "up"
	down    state = "down"
	drained state = "drained"
	unknown state = "unknown"
)

// allowStates returns the states that the availability may give a subject in a second.
func (j *judge) allowStates(about subject) func(sample) []state {
	kind, id := about.split()
	wrong := j.isWrong(about)
	return func(s sample) []state {
		actual := up
		switch {
		case wrong(s):
			actual = down
		case isDrained(id)(s):
			actual = drained
		}
		switch {
		case s.Excused[about]:
			return []state{up, down, unknown}
		case s.Sight == seen:
			return []state{actual}
		case s.Sight == unseen && isDrained(id)(s):
			return []state{drained, unknown}
		case s.Sight == unseen, s.Sight == split && kind != control.EpisodeNameDown && actual == up:
			return []state{unknown}
		case isDrained(id)(s):
			return []state{actual, drained, unknown}
		}
		return []state{actual, unknown}
	}
}

// checkAvailability asks for each stretch without a change, less the tolerance at both ends. So no two errors can cancel out.
func (j *judge) checkAvailability(about subject, night interval) {
	kind, id := about.split()
	if kind != control.EpisodeSiteDown && kind != control.EpisodeNodeDown && kind != control.EpisodeNameDown {
		return
	}
	allowed := j.allowStates(about)
	var cases [][]state
	for _, s := range j.Samples {
		if states := allowed(s); !slices.ContainsFunc(cases, func(known []state) bool { return slices.Equal(known, states) }) {
			cases = append(cases, states)
		}
	}
	for _, want := range cases {
		for _, run := range j.findRuns(func(s sample) bool { return slices.Equal(allowed(s), want) }) {
			inside := run.widen(-tolerance)
			if inside.length() < time.Second {
				continue
			}
			j.stretches++
			for got, length := range j.readShares(id, inside) {
				if length > 0 && !slices.Contains(want, got) {
					j.t.Errorf("%s was %v %v, but the availability has it %s for %v in the middle of that", id, want, run, got, length)
				}
			}
		}
	}

	least := j.measure(night, func(s sample) bool { return slices.Equal(allowed(s), []state{down}) })
	most := j.measure(night, func(s sample) bool { return slices.Contains(allowed(s), down) })
	got := j.readShares(id, night)[down]
	miss := max(least-got, got-most, 0)
	j.worstShare = max(j.worstShare, miss)
	stretches := len(j.findRuns(func(s sample) bool { return slices.Contains(allowed(s), down) }))
	if miss > time.Duration(stretches)*tolerance {
		j.t.Errorf("the availability has %s down for %v, want %v to %v", id, got, least.Round(time.Second), most.Round(time.Second))
	}
}

func (j *judge) readShares(id string, period interval) map[state]time.Duration {
	story := j.ask(id, period)
	all := slices.Concat(story.Sites, story.Nodes, story.Names)
	i := slices.IndexFunc(all, func(a control.Availability) bool { return slices.Contains(a.IDs, id) })
	if i < 0 {
		j.t.Fatalf("the availability %v is %+v, want that of %s", period, all, id)
	}
	shares := map[state]time.Duration{}
	for name, seconds := range map[state]int64{up: all[i].Up, down: all[i].Down, drained: all[i].Drained, unknown: all[i].Unknown} {
		shares[name] = time.Duration(seconds) * time.Second
	}
	return shares
}
