package record

import (
	"cmp"
	"maps"
	"slices"
)

// Sight is what a server sees at one moment.
type Sight struct {
	At Time
	// Place is the label of the server's own site.
	Place   string
	Watched map[Subject]Label
	Faults  map[Subject]Fault
	// Recovered says since when subjects have been without a fault, as far as that is known.
	Recovered map[Subject]Time
	// Unsettled is set if a fault can begin or end without a change of any verdict.
	Unsettled bool
}

// NewSight returns a sight that has nothing yet.
func NewSight(at Time) *Sight {
	return &Sight{At: at, Watched: map[Subject]Label{}, Faults: map[Subject]Fault{}, Recovered: map[Subject]Time{}}
}

// Fault is what is wrong with a subject.
type Fault struct {
	// Since is its first sign, if that is known.
	Since Time
	// Undecided is set if the subject keeps its state for now, as after one failed probe.
	Undecided bool
	Details
}

const (
	// longestProof is how long a fault may take to be proved. An older first sign is not why the fault began.
	longestProof = 90 * Second
	// faultsPerDay is how many faults of one subject a day records. After that, it only counts the brief ones.
	faultsPerDay = 24
	// brief is the length from which a fault is always recorded.
	brief = 15 * Minute
)

// changes compares each sight with what the lines have said so far.
type changes struct {
	watched map[Subject]Label
	faults  map[Subject]*openFault
	seen    Time // the time of the previous sight
	// calmSince keeps a fault from beginning before the subject's last one ended.
	calmSince map[Subject]Time
	today     map[Subject]int
	counted   map[Subject]Group
	// crowded is set once the day has so many lines that the brief faults of nodes are only counted.
	crowded bool
}

type openFault struct {
	Fault
	// held is set while no line has the fault, because it may be only counted.
	held bool
	// provedAt is the time of the last sight in which the fault was not undecided.
	provedAt Time
}

func newChanges() changes {
	return changes{
		watched: map[Subject]Label{}, faults: map[Subject]*openFault{},
		calmSince: map[Subject]Time{}, today: map[Subject]int{}, counted: map[Subject]Group{},
	}
}

// compareWatched adds to a line what is watched now and was not, and the reverse.
func (c *changes) compareWatched(l *Line, now map[Subject]Label) {
	for subject, label := range now {
		if was, known := c.watched[subject]; !known || was != label {
			l.Added = append(l.Added, subject.group(Group{Label: label}))
		}
	}
	for subject := range c.watched {
		if _, stays := now[subject]; !stays {
			l.Removed = append(l.Removed, subject.group(Group{}))
		}
	}
	c.watched = now
}

// compareFaults adds to a line the faults that have begun, changed or ended.
func (c *changes) compareFaults(l *Line, s *Sight) {
	for subject, open := range c.faults {
		f, goesOn := s.Faults[subject]
		if !goesOn || (!f.Undecided && f.Unknown != open.Unknown) {
			at := s.At
			if recovered := s.Recovered[subject]; recovered != 0 {
				at = min(s.At, max(recovered, open.provedAt, open.Since))
			} else if goesOn && open.Unknown {
				at = max(open.Since, c.findStart(subject, &f, s.At))
			}
			c.end(l, subject, at)
		}
	}
	for subject, f := range s.Faults {
		open := c.faults[subject]
		switch {
		case open == nil && f.Undecided:
		case open == nil:
			c.begin(l, subject, f, s.At)
		case f.addsTo(&open.Details):
			open.Details = f.Details
			if !open.held {
				l.Began = append(l.Began, subject.group(Group{At: open.Since, Details: open.Details}))
			}
		}
		if !f.Undecided {
			c.faults[subject].provedAt = s.At
		}
	}
	c.seen = s.At
}

// addsTo reports whether a fault that goes on says more than before.
func (f *Fault) addsTo(was *Details) bool {
	return !f.Undecided && ((f.Critical && !was.Critical) || (len(f.MovedTo) > 0 && len(was.MovedTo) == 0))
}

func (c *changes) findStart(subject Subject, f *Fault, now Time) Time {
	if f.Since == 0 || f.Since < c.seen-longestProof {
		return now
	}
	return min(now, max(f.Since, c.calmSince[subject]))
}

func (c *changes) begin(l *Line, subject Subject, f Fault, now Time) {
	f.Since = c.findStart(subject, &f, now)
	c.today[subject]++
	isMinor := subject.Kind == Node || subject.Kind == NodeDrain || subject.Kind == Name || (subject.Kind == Incident && !f.Critical)
	open := &openFault{Fault: f, held: c.today[subject] > faultsPerDay || (c.crowded && isMinor && c.today[subject] > 1)}
	c.faults[subject] = open
	if !open.held {
		l.Began = append(l.Began, subject.group(Group{At: f.Since, Details: f.Details}))
	}
}

func (c *changes) end(l *Line, subject Subject, at Time) {
	open := c.faults[subject]
	delete(c.faults, subject)
	c.calmSince[subject] = at
	isOutage := !open.Unknown && (subject.Kind == Site || subject.Kind == Node || subject.Kind == Name)
	switch {
	case !open.held:
		l.Ended = append(l.Ended, subject.group(Group{At: at}))
	case isOutage:
		sum := c.counted[subject]
		c.counted[subject] = Group{At: cmp.Or(sum.At, at-at%Hour), Count: sum.Count + 1, Total: sum.Total + at - open.Since}
	}
}

// release adds to a line the held faults that began before a time.
func (c *changes) release(l *Line, before Time) {
	for subject, open := range c.faults {
		if open.held && open.Since <= before {
			open.held = false
			l.Began = append(l.Began, subject.group(Group{At: open.Since, Details: open.Details}))
		}
	}
}

// takeCounted adds to a line the faults that were only counted.
func (c *changes) takeCounted(l *Line) {
	for subject, sum := range c.counted {
		l.Counted = append(l.Counted, subject.group(sum))
	}
	clear(c.counted)
}

// listFaults returns all faults that are on record.
func (c *changes) listFaults() (all []Group) {
	for subject, open := range c.faults {
		if !open.held {
			all = append(all, subject.group(Group{At: open.Since, Details: open.Details}))
		}
	}
	return all
}

// beginDay renews the allowances.
func (c *changes) beginDay(now Time) {
	clear(c.today)
	c.crowded = false
	maps.DeleteFunc(c.calmSince, func(_ Subject, at Time) bool { return at < now-Hour })
}

func (s Subject) group(g Group) Group {
	g.Kind, g.IDs = s.Kind, []string{s.ID}
	return g
}

// foldNames joins the names that fared alike within a second, because thousands can do so. It also sorts the groups.
func foldNames(groups []Group) (folded []Group) {
	type fate struct {
		kind      Kind
		at, total Time
		count     int
		unknown   bool
	}
	slices.SortFunc(groups, func(a, b Group) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.IDs[0], b.IDs[0])) })
	positions := map[fate]int{}
	for _, g := range groups {
		key := fate{g.Kind, g.At / Second, g.Total / Second, g.Count, g.Unknown}
		if i, known := positions[key]; known && (g.Kind == Name || g.Kind == UncheckedName) {
			folded[i].IDs = append(folded[i].IDs, g.IDs...)
			continue
		}
		positions[key] = len(folded)
		folded = append(folded, g)
	}
	return folded
}
