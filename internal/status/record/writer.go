package record

import (
	"hash/fnv"
	"slices"
	"strings"
)

// These bound what one server adds to the record in a day, besides its monthly inventory.
const (
	// crowdedDay is the size from which a day omits minor things. Lists of names do not count.
	crowdedDay = 16 << 10
	// fullDay is the size at which the record pauses. A day gets roomPerName more for each name, so that total outages fit.
	fullDay     = 256 << 10
	roomPerName = 200
)

// longestStepBack is how far the clock may go back before the lines that it has passed count as wrongly dated.
const longestStepBack = Day

// longList is the number of IDs from which a list is written only once a month.
const longList = 8

// writer turns one server's sights and events into lines. It reads no clock.
type writer struct {
	archive *Archive
	server  string
	changes

	latest *Sight // nil until the first
	start  *Start // set until a checkpoint has it
	last   Time   // of the last line
	// day and month are those of the last checkpoint and inventory, and hour is that of the last step.
	day, month string
	hour       Time
	sets       map[uint64]bool
	// size is what the day has written, and listSize the part of it that lists names.
	size, listSize int
	full           bool
	omitted        int // events
}

// newWriter continues a server's lines. It reads the disk.
func newWriter(archive *Archive, server string, start Start) *writer {
	w := &writer{archive: archive, server: server, changes: newChanges(), start: &start, sets: map[uint64]bool{}}
	w.seen = start.At
	w.last = archive.findLast(server, start.At+longestStepBack)
	var previous Time
	for _, l := range archive.Read(start.At) {
		if l.Server != server || l.At > w.last {
			continue
		}
		if l.Previous != previous {
			w.month = "" // a lost line may have changed the inventory
		}
		previous = l.At
		w.recallWatched(l)
		if l.At.day() == start.At.day() && !l.Inventory { // so that no series of restarts outgrows the day
			w.day = l.At.day()
			w.size += len(l.encode())
		}
	}
	w.listSize = w.size
	return w
}

func (w *writer) recallWatched(l *Line) {
	if l.Inventory {
		w.month = l.At.month()
		clear(w.watched)
	}
	for _, g := range l.Removed {
		for _, id := range g.IDs {
			delete(w.watched, Subject{g.Kind, id})
		}
	}
	for _, g := range l.Added {
		for _, id := range g.IDs {
			w.watched[Subject{g.Kind, id}] = g.Label
		}
	}
}

// step writes the lines that are due. s is nil if there is no new sight.
func (w *writer) step(now Time, s *Sight, events []Event) {
	if s != nil {
		w.latest = s
	}
	if w.start == nil && !w.full {
		w.writeChanges(now, s, events)
		events = nil
	}
	if w.start != nil && w.isFull() {
		w.start.At = now // the watch begins only once there is room
	}
	if w.archive.lostLines.Swap(false) {
		w.day, w.month = "", ""
	}
	isNewDay := now.day() != w.day
	if isNewDay {
		w.size, w.listSize, w.full = 0, 0, false
		w.beginDay(now)
	}
	if (isNewDay || w.start != nil) && !w.isFull() {
		w.writeCheckpoint(now)
		w.writeChanges(now, nil, events)
	}
	if w.isFull() && !w.full && w.start == nil {
		w.write(now, &Line{Full: true})
		w.full = true
	}
}

func (w *writer) isFull() bool { return w.size > fullDay+roomPerName*len(w.latest.Watched) }

func (w *writer) writeChanges(now Time, s *Sight, events []Event) {
	w.crowded = w.size-w.listSize > crowdedDay
	l := &Line{}
	if hour := now / Hour; hour != w.hour {
		w.hour = hour
		w.takeTotals(l, now)
	}
	if s != nil {
		w.compareWatched(l, s.Watched)
		w.compareFaults(l, s)
	}
	w.release(l, now-brief)
	for _, e := range events {
		if w.crowded && w.isRoutine(&e) {
			w.omitted++
		} else {
			l.Events = append(l.Events, e)
		}
	}
	if len(l.Added)+len(l.Removed)+len(l.Began)+len(l.Ended)+len(l.Counted)+len(l.Events) > 0 {
		w.write(now, l)
	}
}

// isRoutine reports whether an event is of the sort that deploys and flapping nodes cause all day.
func (w *writer) isRoutine(e *Event) bool {
	if e.Act != DrainSet && e.Act != DrainCancelled {
		return e.Act == FailoverMoved && !e.ByCommand
	}
	for subject, label := range w.watched {
		if subject.Kind == Site && slices.Contains(e.Subjects, label.Place) {
			return false
		}
	}
	return true
}

func (w *writer) takeTotals(l *Line, now Time) {
	w.takeCounted(l)
	if w.omitted > 0 {
		l.Events = append(l.Events, Event{At: now, Act: Omitted, Count: w.omitted})
		w.omitted = 0
	}
}

func (w *writer) writeCheckpoint(now Time) {
	l := &Line{Checkpoint: true, Start: w.start, Place: w.latest.Place, Inventory: now.month() != w.month}
	if l.Inventory {
		w.watched = nil
		clear(w.sets)
	}
	w.compareWatched(l, w.latest.Watched)
	if w.start != nil {
		w.doubtUndecided()
	}
	w.compareFaults(&Line{}, w.latest)
	l.Began = w.listFaults()
	w.write(now, l)
	w.start, w.day, w.month = nil, now.day(), now.month()
}

// doubtUndecided keeps a node that was down before a start from counting as up until its probes have decided.
func (w *writer) doubtUndecided() {
	for subject, f := range w.latest.Faults {
		if _, isWatched := w.watched[subject]; isWatched && f.Undecided && w.faults[subject] == nil {
			w.faults[subject] = &openFault{Fault: Fault{Since: w.start.At, Details: Details{Unknown: true}}}
		}
	}
}

// resume notes that the server did not get to run since a time, or that its clock has jumped.
func (w *writer) resume(lastRan, now Time) {
	if now < lastRan && now > w.last-longestStepBack {
		return // the next lines get the time of the last one, until the clock has passed it
	}
	if w.start == nil {
		w.start = &Start{LastRan: lastRan, Stalled: true}
	}
	w.start.At = now
	if now < lastRan {
		w.start.LastRan = 0 // what was seen last has a wrong date
	}
	if now < lastRan || now-lastRan > longestStepBack {
		w.last = w.archive.findLast(w.server, now)
	}
}

// stop ends the watch.
func (w *writer) stop(now Time) {
	if w.start != nil || w.full {
		return
	}
	l := &Line{Stop: true}
	w.release(l, now)
	w.takeTotals(l, now)
	w.write(now, l)
}

func (w *writer) write(now Time, l *Line) {
	l.Server, l.Previous, l.At = w.server, w.last, max(now, w.last+1)
	w.last = l.At
	l.Added, l.Removed = foldNames(l.Added), foldNames(l.Removed)
	l.Began, l.Ended, l.Counted = w.abbreviate(l.Began), w.abbreviate(l.Ended), w.abbreviate(l.Counted)
	t := l.encode()
	w.archive.add(l.At.day(), t)
	if l.Inventory {
		return
	}
	w.size += len(t)
	for _, g := range slices.Concat(l.Added, l.Removed, l.Began, l.Ended, l.Counted) {
		if len(g.IDs) > 1 {
			w.listSize += len(strings.Join(g.IDs, `","`))
		}
	}
}

// abbreviate folds names, and omits the long lists that the month already has.
func (w *writer) abbreviate(groups []Group) []Group {
	groups = foldNames(groups)
	for i := range groups {
		g := &groups[i]
		if len(g.IDs) < longList {
			continue
		}
		hash := fnv.New64a()
		_, _ = hash.Write([]byte(strings.Join(g.IDs, "\n")))
		if g.Set = hash.Sum64(); w.sets[g.Set] {
			g.IDs = nil
		}
		w.sets[g.Set] = true
	}
	return groups
}
