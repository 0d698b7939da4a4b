package failoversync

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// This file runs the whole model, without any reduction: for traces and for random walks.

// maxStates bounds the memory of a search.
const maxStates = 2_000_000

type state struct {
	world
	views [maxServers]view
	left  budget
}

func (m *model) first() state {
	s := state{world: m.begin(), left: budget{m.faults, 1}}
	for i := range m.servers {
		s.servers[i].decided, s.views[i], _ = m.react(s.situation(i), view{}, input{kind: reconsiders})
	}
	for _, e := range m.before {
		s, _ = m.after(s, e)
	}
	return s
}

// possible returns all events that can happen in a state, and the invariants that it breaks. Unless
// x is nil, it must cover the state.
func (m *model) possible(s *state, x *explorer) ([]event, symptoms) {
	list, found := m.events(make([]event, 0, 64), &s.world, s.left), notCovered.when(x != nil && !x.covers(*s))
	var resting [maxServers]bool
	for i := range m.servers {
		local := m.local(s.situation(i), s.views[i])
		for _, in := range local {
			list = append(list, event{kind: in.kind, server: i, step: in.step})
		}
		if resting[i] = len(local) == 0; resting[i] {
			found |= m.checkRest(s.situation(i)) | m.checkAgreement(&s.world, i).when(resting[0])
		}
	}
	return list, found &^ m.ignored
}

// after returns the state after an event, and any invariants that the transition broke.
func (m *model) after(s state, e event) (state, symptoms) {
	var inputs [maxServers]input
	var found, more symptoms
	inputs[e.server], found = m.apply(&s.world, &s.left, e)
	for i := range m.servers {
		s.servers[i].decided, s.views[i], more = m.react(s.situation(i), s.views[i], inputs[i])
		found |= more
	}
	return s, found &^ m.ignored
}

// search visits up to maxStates states, breadth first. It returns their number, and a shortest
// trace if an invariant broke.
func (m *model) search(x *explorer) (int, string) {
	type visit struct {
		state
		by     event
		parent int
		found  symptoms
	}
	queue, seen := []visit{{state: m.first()}}, map[state]bool{}
	for at := 0; at < len(queue) && len(queue) < maxStates; at++ {
		events, found := m.possible(&queue[at].state, x)
		if found |= queue[at].found; found != 0 {
			var path []event
			for ; at > 0; at = queue[at].parent {
				path = append(path, queue[at].by)
			}
			slices.Reverse(path)
			return len(queue), m.trace(path, found)
		}
		for _, e := range events {
			if s, found := m.after(queue[at].state, e); found != 0 || !seen[s] {
				seen[s] = true
				queue = append(queue, visit{s, e, at, found})
			}
		}
	}
	return len(queue), ""
}

// walk takes random events until none is left. It returns their number, and a trace if an
// invariant broke.
func (m *model) walk(r *rand.Rand, x *explorer) (int, string) {
	var path []event
	patience := 1 + r.IntN(16) // without it, all faults would come before the servers react to any
	for s := m.first(); len(path) < 2000; {
		events, found := m.possible(&s, x)
		if found == 0 {
			if len(events) == 0 {
				return len(path), ""
			}
			if due := slices.IndexFunc(events, func(e event) bool { return e.kind > command }); due >= 0 && r.IntN(patience) > 0 {
				events = events[due:]
			}
			path = append(path, events[r.IntN(len(events))])
			s, found = m.after(s, path[len(path)-1])
		}
		if found != 0 {
			return len(path), m.trace(path, found)
		}
	}
	return len(path), m.trace(path, neverSettles)
}

// trace lists events, each with the decisions of all servers after it.
func (m *model) trace(path []event, found symptoms) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%v:", found)
	if m.before != nil {
		fmt.Fprintf(&b, "\nafter %q", m.before)
	}
	s := m.first()
	for _, e := range path {
		s, _ = m.after(s, e)
		fmt.Fprintf(&b, "\n%-40v", e)
		for _, x := range s.servers[:m.servers] {
			fmt.Fprintf(&b, " | %3s (%d, %d)", stepNames[x.decided.step], x.decided.commands, x.decided.turns)
		}
	}
	return b.String()
}
