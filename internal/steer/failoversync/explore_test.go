package failoversync

import (
	"fmt"
	"math/bits"
	"slices"
)

// This file checks all states without listing every combination of them: there are too many.
// Servers affect each other only through decisions and links, so the model splits in two halves:
//
//   - One server with its view, in surroundings that may do anything at any time: change the
//     steps, change the link, restart it, or hand it a command or a decision. This half checks
//     the invariants about moves, and records which moves a server can make.
//   - All servers without their views. Each may make any recorded move at any time. This half
//     checks the invariants about merging and agreement.
//
// Every run of the whole model, with any number of faults, is also a run of each half. So the
// split can raise a false alarm, but not miss a state; the random walks verify that with covers.
// It relies on the rules only comparing counters, testing them for zero, and adding one.

// explorer holds the states of both halves.
type explorer struct {
	*model
	singles  frontier[single]
	networks frontier[network]
	moves    map[stance][]packed

	serverStates int // single-server states times their compatible step conditions
	found        symptoms
	example      string // the first state that broke an invariant
}

// stance is what both halves know about a running server. Its counters are (0, 0) or (0, 1).
type stance struct {
	decided packed
	link    Link
}

func stanceOf(d packed, l Link) stance {
	d.commands, d.turns = 0, uint8(min(d.rank(), 1))
	return stance{d, l}
}

// single is a state of the first half.
type single struct {
	stance
	view
}

// network is a state of the second half.
type network struct {
	servers  [maxServers]server
	commands int8 // commands remaining
}

// frontier is a queue that accepts each state once.
type frontier[S comparable] struct {
	list []S
	seen map[S]bool
}

func (f *frontier[S]) add(s S) (fresh bool) {
	if f.seen == nil {
		f.seen = map[S]bool{}
	}
	if fresh = !f.seen[s]; fresh {
		f.seen[s], f.list = true, append(f.list, s)
	}
	return fresh
}

// all yields the states, including those that are added meanwhile.
func (f *frontier[S]) all(yield func(S) bool) {
	for i := 0; i < len(f.list) && yield(f.list[i]); {
		i++
	}
}

func (m *model) explore() *explorer {
	x := &explorer{model: m, moves: map[stance][]packed{}}
	x.exploreServer()
	x.exploreNetwork()
	return x
}

// note records broken invariants.
func note[S any](x *explorer, found symptoms, where S) {
	if found != 0 && x.found == 0 {
		x.example = fmt.Sprintf("%+v", where)
	}
	x.found |= found
}

// conditions returns all combinations of the steps' conditions.
func (m *model) conditions() [][1 + maxSteps]condition {
	list := make([][1 + maxSteps]condition, 1)
	for j := range m.steps {
		for _, steps := range list {
			for _, c := range [...]condition{up, readOnly, slow} {
				if steps[1+j] = c; c != readOnly || m.policy == writable {
					list = append(list, steps)
				}
			}
		}
	}
	return list
}

// stances returns every stance that a server can start in or adopt from other servers.
func (m *model) stances() []stance {
	list := []stance{{link: Primary}, {link: Connecting}, {link: Unpublished}}
	for j := uint8(1); j <= m.steps; j++ {
		list = append(list, stance{packed{step: j}, Unpublished})
		for l := range Lost + 1 {
			list = append(list, stance{packed{turns: 1, step: j}, l})
			if m.policy != writable {
				list = append(list, stance{packed{turns: 1, step: j, forced: true}, l})
			}
		}
	}
	return list
}

func (x *explorer) exploreServer() {
	conditions, stances := x.conditions(), x.stances()
	for _, steps := range conditions {
		for _, to := range stances {
			x.try(single{stance: to}, steps, input{kind: adopts}) // server startup
		}
	}
	var tried frontier[single] // what other servers can cause depends only on the step and the view
	for one := range x.singles.all {
		fresh := tried.add(single{stance{decided: packed{step: one.decided.step}}, one.view})
		for _, steps := range conditions {
			if x.try(one, steps, input{}) != one {
				continue // these conditions change the claim, which makes it another state
			}
			x.visit(one, steps)
			for _, to := range stances {
				switch {
				case !fresh:
				case to.decided.step == one.decided.step:
					x.try(single{to, one.view}, steps, input{kind: reconsiders})
				case to.decided.rank() > 0:
					x.try(single{to, one.view}, steps, input{kind: adopts})
				}
			}
		}
	}
}

// visit checks a state of the first half, and tries its local events and all commands.
func (x *explorer) visit(one single, steps [1 + maxSteps]condition) {
	x.serverStates++
	s := situation{decided: one.decided, link: one.link, steps: steps}
	inputs := x.local(s, one.view)
	if len(inputs) == 0 {
		note(x, x.checkRest(s), one)
	}
	for _, in := range inputs {
		x.try(one, steps, in)
	}
	for j := range x.steps {
		x.try(one, steps, input{command, 1 + j})
	}
}

// try applies an input to a server and records the result.
func (x *explorer) try(one single, steps [1 + maxSteps]condition, in input) single {
	decided, v, found := x.react(situation{decided: one.decided, link: one.link, steps: steps}, one.view, in)
	note(x, found, one)
	if decided != one.decided && !slices.Contains(x.moves[one.stance], decided) {
		x.moves[one.stance] = append(x.moves[one.stance], decided)
	}
	next := single{stanceOf(decided, one.link), v}
	x.singles.add(next)
	return next
}

func (x *explorer) exploreNetwork() {
	x.networks.add(x.normalize(network{x.begin().servers, 1}))
	var events []event
	for n := range x.networks.all {
		w := world{n.servers, [...]condition{down, up, up, up}}
		events = x.protocol(events[:0], &w)
		for i := range x.servers {
			note(x, x.checkAgreement(&w, i), n)
			events = disruptions(events, &w, i)
			x.move(n, i, w.situation(i))
		}
		for _, e := range events {
			next := w
			_, found := x.apply(&next, &budget{}, e)
			note(x, found, n)
			x.networks.add(x.normalize(network{next.servers, n.commands}))
		}
	}
}

// disruptions appends what can happen to a server in the second half. Partitions need no state
// there: messages may be late anyway, and the timeouts may fire at any time.
func disruptions(list []event, w *world, i uint8) []event {
	kinds := [...]kind{dies, loses}
	if w.servers[i].dead {
		kinds = [...]kind{restarts, restartsEmpty}
	} else if i == 0 {
		kinds[1] = gathered
	}
	return append(list, event{kind: kinds[0], server: i}, event{kind: kinds[1], server: i})
}

// move applies each move that the first half recorded to a server.
func (x *explorer) move(n network, i uint8, s situation) {
	from := stanceOf(s.decided, s.link)
	for _, to := range x.moves[from] {
		next := n
		if next.commands -= int8(to.commands); next.commands < 0 || s.dead {
			continue
		}
		// A turn may or may not catch up with the next higher decision: see normalize.
		for stride := uint8(1); stride <= 2; stride++ {
			d := to
			if d.commands += s.decided.commands; to.commands == 0 {
				d.turns = s.decided.turns + stride*(to.turns-from.decided.turns)
			}
			next.servers[i].decided = d
			x.networks.add(x.normalize(next))
		}
	}
}

// normalize maps networks that behave alike to one. It sorts the secondaries, and keeps only the
// order of the turns: 0 stays, and the others become 2, 4 or 6, with room for a move in between.
func (m *model) normalize(n network) network {
	var used [2]uint64 // a bitset of Turns values for each Commands value
	for _, x := range n.servers {
		used[x.decided.commands] |= 1<<x.decided.turns | 1
	}
	for i := range n.servers {
		x := &n.servers[i]
		x.decided.turns = 2 * uint8(bits.OnesCount64(used[x.decided.commands]&(1<<x.decided.turns-1)))
		x.cut, x.site = false, 0
	}
	if m.servers == 3 && n.servers[1].sortKey() > n.servers[2].sortKey() {
		n.servers[1], n.servers[2] = n.servers[2], n.servers[1]
	}
	return n
}

func (x *server) sortKey() int {
	n := x.decided.rank()<<8 | int(x.decided.step)<<4 | int(x.link)
	for _, set := range [...]bool{x.decided.forced, x.unpublished, x.dead} {
		if n *= 2; set {
			n++
		}
	}
	return n
}

// covers reports whether both halves have visited their part of a state of the whole model.
func (x *explorer) covers(whole state) bool {
	for i := range x.servers {
		if s := whole.situation(i); !s.dead && !x.singles.seen[single{stanceOf(s.decided, s.link), whole.views[i]}] {
			return false
		}
	}
	// The second half doesn't use up a command that is refused.
	return x.networks.seen[x.normalize(network{whole.servers, whole.left.commands})] ||
		x.networks.seen[x.normalize(network{whole.servers, 1})]
}
