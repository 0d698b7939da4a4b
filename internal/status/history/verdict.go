package history

import (
	"cmp"
	"maps"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/status/record"
)

// lag is how far apart two servers, or the probes of two nodes, may notice the same thing.
const lag = 12 * record.Second

// blink is the time between two faults that still makes them one.
const blink = 4 * record.Second

// evidence is what all servers have recorded.
type evidence struct {
	witnesses []*witness // sorted by name
	labels    map[record.Subject]record.Label
	// peers has the names that a name stands for, including itself.
	peers    map[string][]string
	tallies  map[record.Subject][]tally
	verdicts map[record.Subject]*verdict // caches judge
}

// verdict is what the witnesses together prove about a site, node or name. The rest of the time is unknown.
type verdict struct {
	up, down spans
	// disputed is when it failed for some servers, and may have worked for others.
	disputed spans
	// off is the part of down that began during a drain, until the drain ended.
	drained, off spans
}

// outage returns the time in which the subject was down without a plan.
func (v *verdict) outage() spans { return v.down.without(v.off) }

func (ev *evidence) findWitness(name string) *witness {
	i := slices.IndexFunc(ev.witnesses, func(w *witness) bool { return w.name == name })
	if i < 0 {
		return &witness{name: name}
	}
	return ev.witnesses[i]
}

// listSubjects returns the subjects of a kind that some server has watched or found at fault, sorted.
func (ev *evidence) listSubjects(kind record.Kind) []record.Subject {
	all := map[record.Subject]bool{}
	for _, w := range ev.witnesses {
		for subject := range w.watched {
			all[subject] = true
		}
		for subject := range w.faults {
			all[subject] = true
		}
	}
	maps.DeleteFunc(all, func(s record.Subject, _ bool) bool { return s.Kind != kind })
	return slices.SortedFunc(maps.Keys(all), func(a, b record.Subject) int { return cmp.Compare(a.ID, b.ID) })
}

// findUnsure returns when a witness may have been cut off. It was not if the servers that it missed say that they did not run.
func (ev *evidence) findUnsure(w *witness) spans {
	var missed spans
	for subject := range w.faults {
		if subject.Kind == record.Silence {
			missed = unite(missed, w.saw(subject.Kind, subject.ID).without(ev.findWitness(subject.ID).absences()))
		}
	}
	return w.saw(record.Alone, "").within(missed...)
}

// statement is what one witness says about one subject.
type statement struct {
	*witness
	sees, down spans
	// doubted is when its word counts as that of a server that may be cut off.
	doubted spans
}

// findDoubted adds to the unsure time the ends of the faults that outlast it briefly. Probes take that long to notice that a
// link is back, and a server that has crashed may have run that long after its last sign of life.
func (w *witness) findDoubted(down spans) spans {
	var ends spans
	for _, s := range down.without(w.unsure) {
		if s.length() <= lag && down.has(s.from-1) {
			ends = append(ends, s)
		}
	}
	return unite(w.unsure, ends)
}

// judge decides for each moment what state a subject had.
func (ev *evidence) judge(subject record.Subject) *verdict {
	if v := ev.verdicts[subject]; v != nil {
		return v
	}
	var statements []statement
	var turns []record.Time
	for _, w := range ev.witnesses {
		down, unknown := w.findFaults(subject)
		s := statement{w, w.alert.within(w.watched[subject]...).without(unknown), down, w.findDoubted(down)}
		statements = append(statements, s)
		for _, x := range slices.Concat(s.sees, s.down, w.unsure.within(s.down...)) {
			turns = append(turns, x.from, x.to)
		}
	}
	if slices.ContainsFunc(statements, func(s statement) bool { return len(s.down) > 0 }) {
		for _, w := range ev.witnesses {
			for _, x := range w.unsure {
				turns = append(turns, x.from, x.to)
			}
		}
	}
	v := &verdict{}
	for _, s := range divide(turns) {
		if list := v.choose(statements, ev.labels[subject].Place, s.from); list != nil {
			*list = append(*list, s)
		}
	}
	v.up, v.down, v.disputed = unite(v.up), unite(v.down), unite(v.disputed)
	v.settleLags()
	if subject.Kind == record.Name {
		v.addOutages(ev.findLoneOutages(statements, v.down))
	}
	v.setDrained(ev.findDrained(subject))
	ev.verdicts[subject] = v
	return v
}

// choose returns the list that a moment belongs in, or nil if no server saw the subject. As in the fleet's vote, each site
// has one voice. A server that may have been cut off counts only if no other does, and then only for what is at its own site.
func (v *verdict) choose(statements []statement, place string, at record.Time) *spans {
	if !slices.ContainsFunc(statements, func(s statement) bool { return s.sees.has(at) }) {
		return nil
	}
	if !slices.ContainsFunc(statements, func(s statement) bool { return s.down.has(at) && s.sees.has(at) }) {
		return &v.up
	}
	seeing := lists.Filter(statements, func(s statement) bool { return s.sees.has(at) })
	voters := lists.Filter(seeing, func(s statement) bool { return !s.doubted.has(at) })
	isSeenFromTwoSites := slices.ContainsFunc(seeing, func(s statement) bool { return s.place != seeing[0].place })
	if isSeenFromTwoSites && !slices.ContainsFunc(seeing, func(s statement) bool { return !s.down.has(at) }) {
		return &v.down // it fails on both sides of any cut
	}
	if len(voters) == 0 {
		voters = lists.Filter(seeing, func(s statement) bool { return place != "" && s.place == place && s.down.has(at) })
	}
	bySite := map[string]int{}
	for _, s := range voters {
		if s.down.has(at) {
			bySite[s.place]++
		} else {
			bySite[s.place]--
		}
	}
	sum := 0
	for _, votes := range bySite {
		sum += cmp.Compare(votes, 0)
	}
	switch {
	case sum > 0:
		return &v.down
	case sum < 0:
		return &v.up
	}
	return &v.disputed
}

// settleLags ends the disputes that only show that one server noticed something first.
func (v *verdict) settleLags() {
	var lasting, up, down spans
	for _, s := range v.disputed {
		switch {
		case s.length() > lag, s.length() > blink && v.down.has(s.from-1) && v.down.has(s.to):
			lasting = append(lasting, s)
		case v.down.has(s.to):
			down = append(down, s)
		default:
			up = append(up, s)
		}
	}
	v.up, v.down, v.disputed = unite(v.up, up), unite(v.down, down), lasting
}

// findLoneOutages returns when only some servers led the users of a name to dead nodes, as after they missed a command.
// One server's word suffices, unless the others doubt a node that it finds down.
func (ev *evidence) findLoneOutages(statements []statement, known spans) (all spans) {
	// A server can be slow to notice a recovery, but not early to notice an outage.
	isBrief := func(s span) bool { return s.length() <= blink || (s.length() <= lag && !known.has(s.to)) }
	for _, s := range statements {
		list := slices.DeleteFunc(s.down.within(s.sees...).without(s.doubted).without(known), isBrief)
		if len(list) == 0 {
			continue
		}
		for _, node := range ev.listSubjects(record.Node) {
			list = list.without(s.saw(node.Kind, node.ID).within(list...).without(ev.judge(node).down))
		}
		all = unite(all, slices.DeleteFunc(list, isBrief))
	}
	return all
}

func (v *verdict) addOutages(down spans) {
	v.up, v.down, v.disputed = v.up.without(down), unite(v.down, down), v.disputed.without(down)
}

func (v *verdict) setDrained(drained spans) {
	v.drained = drained
	// A drain goes on while no server watches.
	drains := drained.bridge(unite(v.up, v.down), blink)
	for _, s := range v.down.bridge(v.up, blink) {
		if drain := drains.after(s.from); len(drain) > 0 && drain[0].from <= s.from {
			v.off = append(v.off, span{s.from, min(s.to, drain[0].to)})
		}
	}
}

// findDrained returns when a site or node was drained on at least half of the servers. A server that is cut off misses
// commands, so it counts only if no other does.
func (ev *evidence) findDrained(subject record.Subject) (drained spans) {
	var statements []statement
	var turns []record.Time
	for _, w := range ev.witnesses {
		s := statement{witness: w, sees: w.running}
		switch subject.Kind {
		case record.Site:
			s.down = w.saw(record.SiteDrain, subject.ID)
		case record.Node:
			s.down = unite(w.saw(record.NodeDrain, subject.ID), w.saw(record.SiteDrain, ev.labels[subject].Site))
		}
		statements = append(statements, s)
		drained = unite(drained, s.down)
	}
	for _, s := range statements {
		for _, x := range slices.Concat(s.down, s.sees.within(drained...), s.unsure.within(drained...)) {
			turns = append(turns, x.from, x.to)
		}
	}
	var outvoted spans
	for _, s := range divide(turns) {
		seeing := lists.Filter(statements, func(x statement) bool { return x.sees.has(s.from) })
		voters := lists.Filter(seeing, func(x statement) bool { return !x.unsure.has(s.from) })
		if agreeing := lists.Filter(voters, func(x statement) bool { return x.down.has(s.from) }); 2*len(agreeing) < len(voters) {
			outvoted = append(outvoted, s)
		}
	}
	return drained.without(unite(outvoted))
}

// divide returns the spans between some moments, in order.
func divide(turns []record.Time) (list []span) {
	slices.Sort(turns)
	turns = slices.Compact(turns)
	for i := 1; i < len(turns); i++ {
		list = append(list, span{turns[i-1], turns[i]})
	}
	return list
}

// findDetails returns what the servers say about a fault during a span. Those that were not cut off come first.
func (ev *evidence) findDetails(subject record.Subject, during span) (d record.Details) {
	for _, wantsUnsure := range []bool{false, true} {
		for _, w := range ev.witnesses {
			if w.unsure.has(during.from+during.length()/2) != wantsUnsure {
				continue
			}
			for _, f := range w.findFaultsDuring(subject, during) {
				d.Reason = cmp.Or(d.Reason, f.Reason)
				d.Critical = d.Critical || f.Critical
				d.Caused = d.Caused || f.Caused
				d.Planned = d.Planned || f.Planned
				if d.NamesAll == 0 {
					d.Names, d.NamesAll = f.Names, f.NamesAll
				}
				if d.MovedTo == nil {
					d.MovedTo = f.MovedTo
				}
			}
		}
	}
	return d
}

func (w *witness) findFaultsDuring(subject record.Subject, during span) (list []fault) {
	all := w.faults[subject] // in the order of their ends
	first, _ := slices.BinarySearchFunc(all, during.from, func(f fault, at record.Time) int { return cmp.Compare(f.to, at) })
	for _, f := range all[first:] {
		if f.from >= during.to {
			break
		}
		if !f.Unknown {
			list = append(list, f)
		}
	}
	return list
}
