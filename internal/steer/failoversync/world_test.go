package failoversync

import (
	"fmt"
	"slices"
)

// This file models what happens to steps, to servers and between servers.

const maxServers, maxSteps = 3, 3

// condition is the real state of a step.
type condition uint8

const (
	down     condition = iota
	up                 // also writable, with role=writable
	readOnly           // only with role=writable
	slow               // probes hang until the step comes up or they time out
)

// stepNames sort neither in the order of the steps nor against it, because names break ties.
var stepNames = [...]string{"", "lon", "nyc", "ams"}

// packed is a Decision in four bytes. Steps count from 1 throughout the model; 0 is none.
type packed struct {
	commands, turns, step uint8
	forced                bool
}

func pack(d Decision) packed {
	return packed{uint8(d.Commands), uint8(d.Turns), uint8(slices.Index(stepNames[:], d.Step)), d.Forced}
}

func (p packed) unpack() Decision {
	return Decision{Commands: uint64(p.commands), Turns: uint64(p.turns), Step: stepNames[p.step], Forced: p.forced}
}

// rank orders decisions by age, without relying on the code under test.
func (p packed) rank() int { return int(p.commands)<<8 | int(p.turns) }

// server is a name server without its view of the steps.
type server struct {
	decided packed
	link    Link
	// unpublished means that a secondary's copy of the zone has no decision. Nothing else about
	// the copy matters, because following the same decision twice changes nothing.
	unpublished bool
	dead, cut   bool
	site        uint8 // the only step reachable during a partition, or 0 for all
}

// world is the state of the model without the views. The first server is the primary.
type world struct {
	servers [maxServers]server
	steps   [1 + maxSteps]condition
}

// budget is the number of faults and commands remaining.
type budget struct{ faults, commands int8 }

type kind uint8

const (
	nothing kind = iota

	// Faults.
	stepFails
	stepSlows
	stepDemoted
	allFail
	dies
	cutOff

	// Consequences of a fault, which do not use up the budget.
	stepUp
	stepReadOnly
	stepTimesOut
	allReturn
	restarts
	restartsEmpty
	reconnects

	command

	// Protocol events, which always happen eventually.
	transfers
	reports
	hears
	loses
	gathered

	// Local events, which also always happen eventually.
	probes
	probesOnce
	waitEnds
	graceEnds

	// These are not events, only inputs of a server.
	adopts
	reconsiders
)

// event applies to a server, a step or both. Reports apply to the primary.
type event struct {
	kind               kind
	server, step, from uint8
}

func (e event) String() string {
	if e.kind == cutOff && e.step == 0 {
		return fmt.Sprintf("ns%d is cut off from the other servers", e.server+1)
	}
	return fmt.Sprintf(map[kind]string{
		stepFails:     "%[2]s fails",
		stepSlows:     "%[2]s is slow",
		stepDemoted:   "%[2]s is made read-only",
		allFail:       "all steps fail%[2]s",
		dies:          "ns%[1]d dies",
		cutOff:        "ns%[1]d is cut off from all but %[2]s",
		stepUp:        "%[2]s comes up",
		stepReadOnly:  "%[2]s comes up read-only",
		stepTimesOut:  "%[2]s times out",
		allReturn:     "all steps come up%[2]s",
		restarts:      "ns%[1]d restarts",
		restartsEmpty: "ns%[1]d restarts with an empty store",
		reconnects:    "ns%[1]d is reconnected",
		command:       "ns%[1]d gets failback --to %[2]s",
		transfers:     "ns%[1]d transfers the zone",
		reports:       "ns%[3]d reports its decision",
		hears:         "ns%[1]d hears the primary",
		loses:         "ns%[1]d loses the primary",
		gathered:      "ns%[1]d starts to answer",
		probes:        "ns%[1]d probes %[2]s",
		probesOnce:    "ns%[1]d probes %[2]s; the verdict stays",
		waitEnds:      "start-wait ends on ns%[1]d",
		graceEnds:     "the ten seconds end on ns%[1]d",
	}[e.kind], e.server+1, stepNames[e.step], e.from+1)
}

// begin returns the world in which a failover was just added to the zone.
func (m *model) begin() (w world) {
	for i := uint8(1); i < m.servers; i++ {
		w.servers[i] = server{link: Connected, unpublished: true}
	}
	for j := uint8(1); j <= m.steps; j++ {
		if w.steps[j] = up; m.policy == writable && j > 1 {
			w.steps[j] = readOnly
		}
	}
	return w
}

// connected reports whether packets pass between a secondary and the primary.
func (w *world) connected(i uint8) bool {
	p, x := &w.servers[0], &w.servers[i]
	return !p.dead && !p.cut && !x.dead && !x.cut
}

// events appends all events that can happen next, except local ones.
func (m *model) events(list []event, w *world, left budget) []event {
	add := func(possible bool, k kind, server, step uint8) {
		if possible && (k > cutOff || left.faults > 0) && (m.only == nil || slices.Contains(m.only, k)) {
			list = append(list, event{kind: k, server: server, step: step})
		}
	}
	dark := count(w.steps, down) == maxSteps
	add(!dark, allFail, 0, 0)
	add(dark, allReturn, 0, 0)
	for j := uint8(1); j <= m.steps; j++ {
		c := w.steps[j]
		add(c == up || c == readOnly, stepFails, 0, j)
		add(c == up || c == readOnly, stepSlows, 0, j)
		add(c == up && m.policy == writable, stepDemoted, 0, j)
		add(c != up, stepUp, 0, j)
		add((c == down || c == slow) && m.policy == writable, stepReadOnly, 0, j)
		add(c == slow, stepTimesOut, 0, j)
	}
	for i := range m.servers {
		x, p := &w.servers[i], &w.servers[0]
		add(!x.dead, dies, i, 0)
		add(x.dead, restarts, i, 0)
		// An empty secondary is effectively dead until it receives the zone.
		add(x.dead && (i == 0 || !x.cut && !p.cut && p.link == Primary), restartsEmpty, i, 0)
		add(x.cut, reconnects, i, 0)
		for j := range m.steps + 1 {
			add(!x.cut, cutOff, i, j)
			add(!x.dead && j > 0 && left.commands > 0, command, i, j)
		}
	}
	return m.protocol(list, w)
}

// protocol appends the events between servers that are pending.
func (m *model) protocol(list []event, w *world) []event {
	for i := uint8(1); i < m.servers; i++ {
		list = m.pending(list, w, i)
	}
	if p := &w.servers[0]; !p.dead && p.link == Connecting && !slices.ContainsFunc(list, func(e event) bool { return e.kind == reports }) {
		list = append(list, event{kind: gathered})
	}
	return list
}

// pending appends the events that are pending between a secondary and the primary. A starting
// primary fetches decisions, but doesn't answer yet.
func (m *model) pending(list []event, w *world, i uint8) []event {
	x, p := &w.servers[i], &w.servers[0]
	switch {
	case x.dead:
	case !w.connected(i) || p.link == Connecting:
		if x.link != Lost {
			list = append(list, event{kind: loses, server: i})
		}
	case m.transferred(*x, p.decided) != *x:
		list = append(list, event{kind: transfers, server: i})
	case x.link != Connected:
		list = append(list, event{kind: hears, server: i})
	}
	own, known := x.decided.unpack(), p.decided.unpack()
	sent := p.link == Connecting || x.link == Connected && !x.unpublished && own.Outranks(known)
	if sent && w.connected(i) && own.Counted() && m.rules.merge(known, own) != known {
		list = append(list, event{kind: reports, from: i})
	}
	return list
}

// transferred returns a secondary's state after it receives the primary's decision, as in
// steer.Rule.follow.
func (m *model) transferred(x server, published packed) server {
	if x.unpublished = published.step == 0; !x.unpublished {
		x.decided = pack(m.rules.follow(x.decided.unpack(), published.unpack(), x.link))
	}
	return x
}

// apply updates the world with an event. It returns the input that the affected server must still
// process.
func (m *model) apply(w *world, left *budget, e event) (input, symptoms) {
	if e.kind <= cutOff {
		left.faults--
	}
	x := &w.servers[e.server]
	switch e.kind {
	case stepFails, stepTimesOut:
		w.steps[e.step] = down
	case stepSlows:
		w.steps[e.step] = slow
	case stepDemoted, stepReadOnly:
		w.steps[e.step] = readOnly
	case stepUp:
		w.steps[e.step] = up
	case allFail:
		clear(w.steps[:])
	case allReturn:
		for j := range m.steps {
			w.steps[1+j] = up
		}
	case cutOff, reconnects:
		x.cut, x.site = e.kind == cutOff, e.step
	case dies:
		x.dead, x.link = true, Connecting
	case restartsEmpty:
		if x.decided = (packed{}); e.server > 0 {
			*x = m.transferred(*x, w.servers[0].decided)
		}
		fallthrough
	case restarts:
		x.dead = false
		return input{kind: adopts}, 0
	case transfers, reports, hears, loses, gathered:
		return m.exchange(w, e)
	case command:
		left.commands--
		fallthrough
	default:
		return input{e.kind, e.step}, 0
	}
	return input{}, 0
}

// exchange is like apply, but for protocol events.
func (m *model) exchange(w *world, e event) (input, symptoms) {
	x := &w.servers[e.server]
	was, in := x.decided, input{kind: reconsiders}
	switch e.kind {
	case transfers:
		*x = m.transferred(*x, w.servers[0].decided)
	case reports:
		x.decided = pack(m.rules.merge(was.unpack(), w.servers[e.from].decided.unpack()))
	case hears:
		x.link = Connected
	case loses:
		x.link = Lost
	case gathered:
		x.link = Primary
	}
	if x.decided.step != was.step {
		in.kind = adopts
	}
	return in, checkMerge(w, was, x.decided)
}

// count returns how many steps have a value. Steps that a model doesn't use have the zero value.
func count[T comparable](steps [1 + maxSteps]T, value T) (n int) {
	for _, v := range steps[1:] {
		if v == value {
			n++
		}
	}
	return n
}
