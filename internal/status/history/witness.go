package history

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"geodns/internal/status/record"
)

// witness is what one server's lines say.
type witness struct {
	name, place string
	// running is the time that its lines account for, and gaps says why they do not for the rest.
	running spans
	gaps    []gap
	watched map[record.Subject]spans
	faults  map[record.Subject][]fault
	// seen and unknown sum up the faults.
	seen, unknown map[record.Subject]spans
	counted       []record.Group
	events        []record.Event

	// alert is the part of running in which it had its network.
	// unsure is the part of alert in which it heard no other site, although one may have run.
	alert, unsure spans
}

type fault struct {
	span
	*record.Details
}

type gap struct {
	span
	why gapCause
}

type gapCause int

const (
	stopped gapCause = iota
	crashed
	stalled
	upgraded
	damaged
	tooManyLines
	unaccounted // it may have run, or not
	silent      // only other servers know of the gap
)

// wasAbsent reports whether the server answered no queries during a gap.
func (g gap) wasAbsent() bool { return g.why == stopped || g.why == crashed || g.why == stalled }

func (w *witness) absences() (list spans) {
	for _, g := range w.gaps {
		if g.wasAbsent() {
			list = append(list, g.span)
		}
	}
	return unite(list)
}

// findFaults returns when the witness saw a fault, and when it could not judge the subject.
func (w *witness) findFaults(subject record.Subject) (seen, unknown spans) {
	return w.seen[subject], w.unknown[subject]
}

func (w *witness) sumUpFaults() {
	w.seen, w.unknown = map[record.Subject]spans{}, map[record.Subject]spans{}
	for subject, faults := range w.faults {
		var seen, unknown spans
		for _, f := range faults {
			if f.Unknown {
				unknown = append(unknown, f.span)
			} else {
				seen = append(seen, f.span)
			}
		}
		w.seen[subject], w.unknown[subject] = unite(seen).within(w.running...), unite(unknown)
	}
}

func (w *witness) saw(kind record.Kind, id string) spans {
	seen, _ := w.findFaults(record.Subject{Kind: kind, ID: id})
	return seen
}

// replay follows one server's lines, oldest first.
type replay struct {
	*witness

	last record.Time // of the previous line
	// since is when the current watch began. While it is 0, pause is the gap that has yet to end.
	since        record.Time
	pause        gap
	watchedSince map[record.Subject]record.Time
	open         map[record.Subject]fault
}

func newReplay(name string) *replay {
	return &replay{
		witness:      &witness{name: name, watched: map[record.Subject]spans{}, faults: map[record.Subject][]fault{}},
		watchedSince: map[record.Subject]record.Time{}, open: map[record.Subject]fault{},
	}
}

// follow applies a line. isWhole is false if it refers to a list that is lost.
func (r *replay) follow(l *record.Line, isWhole bool) {
	switch follows := l.Previous == r.last; {
	case l.Previous > r.last || !isWhole || (!follows && l.Start == nil):
		r.interrupt(r.last, damaged)
		r.pause.why = damaged
	case l.Start == nil:
	case l.Start.Stalled && follows:
		r.interrupt(r.findLastRan(l.Start), stalled)
	case l.Start.LastRan != 0 && follows:
		r.interrupt(r.findLastRan(l.Start), crashed)
	default: // as after a restore or a rebuild
		r.interrupt(r.last, unaccounted)
	}
	r.last = l.At
	at := l.At
	if l.Start != nil {
		at = l.Start.At
	}
	if l.Checkpoint && isWhole {
		r.restart(l, at)
	}
	r.followInventory(l, at)
	if r.since != 0 {
		r.followFaults(l, at)
	}
	r.counted = append(r.counted, l.Counted...)
	r.events = append(r.events, l.Events...)
	if l.Stop {
		r.interrupt(l.At, stopped)
	} else if l.Full {
		r.interrupt(l.At, tooManyLines)
	}
}

// findLastRan returns until when the last line stayed true. A server that ran at midnight wrote a checkpoint, unless it could not.
func (r *replay) findLastRan(s *record.Start) record.Time {
	midnight := (r.last/record.Day + 1) * record.Day
	return min(s.At, midnight, max(r.last, s.LastRan))
}

// interrupt ends the current watch, if there is one.
func (r *replay) interrupt(at record.Time, why gapCause) {
	if r.since == 0 {
		return
	}
	r.running = append(r.running, span{r.since, at})
	r.endFaults(at)
	r.since, r.pause = 0, gap{span{from: at}, why}
}

func (r *replay) endFaults(at record.Time) {
	for subject := range r.open {
		r.endFault(subject, at)
	}
}

func (r *replay) endFault(subject record.Subject, at record.Time) {
	if f, isOpen := r.open[subject]; isOpen {
		f.to = at
		r.faults[subject] = append(r.faults[subject], f)
		delete(r.open, subject)
	}
}

// restart forgets what a checkpoint says anew.
func (r *replay) restart(l *record.Line, at record.Time) {
	r.place = l.Place
	r.endFaults(at)
	if r.since != 0 {
		return
	}
	r.since = at
	if l.Start != nil && l.Start.Upgraded && r.pause.why == stopped {
		r.pause.why = upgraded
	}
	if r.pause.to = at; r.pause.from != 0 && r.pause.length() > 0 {
		r.gaps = append(r.gaps, r.pause)
	}
}

func (r *replay) followInventory(l *record.Line, at record.Time) {
	if l.Inventory {
		r.unwatchAll(at)
	}
	for subject := range subjectsOf(l.Removed) {
		r.unwatch(subject, at)
	}
	for subject := range subjectsOf(l.Added) {
		r.watchedSince[subject] = cmp.Or(r.watchedSince[subject], at)
	}
}

func (r *replay) unwatchAll(at record.Time) {
	for subject := range r.watchedSince {
		r.unwatch(subject, at)
	}
}

func (r *replay) unwatch(subject record.Subject, at record.Time) {
	if since, isWatched := r.watchedSince[subject]; isWatched {
		r.watched[subject] = append(r.watched[subject], span{since, at})
		delete(r.watchedSince, subject)
	}
}

func (r *replay) followFaults(l *record.Line, at record.Time) {
	for subject, g := range subjectsOf(l.Ended) {
		r.endFault(subject, g.At)
	}
	for subject, g := range subjectsOf(l.Began) {
		from := g.At
		if l.Checkpoint {
			from = at
		}
		r.open[subject] = fault{span{from: cmp.Or(r.open[subject].from, from)}, &g.Details}
	}
}

// finish ends the replay. until is how long the last line is known to have stayed true.
func (r *replay) finish(until record.Time) *witness {
	until = max(until, r.last)
	isCurrent := until > r.last
	if r.since == 0 && isCurrent && (r.pause.why == damaged || r.pause.why == tooManyLines) && r.pause.from != 0 {
		r.gaps = append(r.gaps, gap{span{r.pause.from, until}, r.pause.why})
	}
	r.interrupt(until, stopped)
	r.unwatchAll(until)
	r.running = unite(r.running)
	for subject, list := range r.watched {
		r.watched[subject] = unite(list)
	}
	r.sumUpFaults()
	r.alert = r.running.without(r.findIsolation())
	return r.witness
}

// anchorsTake is how long a server that starts without its network may take to notice that.
const anchorsTake = 8 * record.Second

// findIsolation returns when the witness had no network.
func (w *witness) findIsolation() spans {
	list := slices.Clone(w.saw(record.Isolated, ""))
	for i, s := range list {
		if start := w.running.after(s.from)[0].from; s.from-start <= anchorsTake {
			list[i].from = start
		}
	}
	return unite(list)
}

// subjectsOf yields each subject of some groups.
func subjectsOf(groups []record.Group) func(yield func(record.Subject, *record.Group) bool) {
	return func(yield func(record.Subject, *record.Group) bool) {
		for i := range groups {
			for _, id := range groups[i].IDs {
				if !yield(record.Subject{Kind: groups[i].Kind, ID: id}, &groups[i]) {
					return
				}
			}
		}
	}
}

// hearWitnesses replays the lines of all servers. current says until when some servers' last lines are known to be true.
func hearWitnesses(lines []*record.Line, current map[string]record.Time) *evidence {
	ev := &evidence{labels: map[record.Subject]record.Label{}, verdicts: map[record.Subject]*verdict{}}
	groups, broken := restoreLists(lines)
	ev.peers = groupNames(groups)
	followRenames(lines)
	byServer := map[string][]int{}
	for i, l := range lines {
		byServer[l.Server] = append(byServer[l.Server], i)
		for j := range l.Added {
			if g := &l.Added[j]; !isOfNames(g) {
				for _, id := range g.IDs {
					ev.labels[record.Subject{Kind: g.Kind, ID: id}] = g.Label
				}
			}
		}
	}
	ev.witnesses = make([]*witness, len(byServer))
	var replaying sync.WaitGroup
	for i, name := range slices.Sorted(maps.Keys(byServer)) {
		replaying.Go(func() {
			r := newReplay(name)
			for _, position := range byServer[name] {
				r.follow(lines[position], !broken[position])
			}
			ev.witnesses[i] = r.finish(current[name])
		})
	}
	replaying.Wait()
	for _, w := range ev.witnesses {
		w.unsure = ev.findUnsure(w)
	}
	ev.tallies = ev.findTallies()
	return ev
}
