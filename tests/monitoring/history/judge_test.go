package history

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
)

const (
	// noticeable is the length from which an outage must be reported.
	noticeable = 15 * time.Second
	// tolerance is the 10 seconds that are promised, and one by which the outside client can be wrong.
	tolerance = 11 * time.Second
	// together is how far apart two things that were staged at once can show.
	together = 4 * time.Second
)

// truth is what happened in a night.
type truth struct {
	Members  int
	Samples  []sample
	Commands []command
}

// period omits the first and last seconds, so that all are on record.
func (tr *truth) period() (since, until time.Time) {
	return tr.Samples[5].At.UTC().Truncate(time.Second), tr.Samples[len(tr.Samples)-5].At.UTC().Truncate(time.Second)
}

type interval struct{ from, to time.Time }

func (v interval) length() time.Duration { return v.to.Sub(v.from) }

func (v interval) widen(by time.Duration) interval { return interval{v.from.Add(-by), v.to.Add(by)} }

func (v interval) has(at time.Time) bool { return !at.Before(v.from) && at.Before(v.to) }

func (v interval) String() string {
	return fmt.Sprintf("at %s for %v", v.from.UTC().Format(time.TimeOnly), v.length().Round(time.Second))
}

// condition is true or false for each second.
type condition func(sample) bool

func isSeen(s sample) bool { return s.Sight == seen }

// findRuns returns the intervals in which a condition held.
func (tr *truth) findRuns(holds condition) (runs []interval) {
	for i, s := range tr.Samples[:len(tr.Samples)-1] {
		if !holds(s) {
			continue
		}
		if i == 0 || !holds(tr.Samples[i-1]) {
			runs = append(runs, interval{from: s.At})
		}
		runs[len(runs)-1].to = tr.Samples[i+1].At
	}
	return runs
}

// measure returns how long a condition held during an interval.
func (tr *truth) measure(during interval, holds condition) (sum time.Duration) {
	for i, s := range tr.Samples[:len(tr.Samples)-1] {
		if during.has(s.At) && holds(s) {
			sum += tr.Samples[i+1].At.Sub(s.At)
		}
	}
	return sum
}

// isDrained is also true for a node whose site is drained.
func isDrained(id string) condition {
	return func(s sample) bool {
		isWithSite := slices.Contains(nodes, id) && s.Wrong[subjectOf(control.EpisodeDrain, siteOf(id))]
		return isWithSite || s.Wrong[subjectOf(control.EpisodeDrain, id)]
	}
}

// isWrong returns when a subject was wrong without a plan. What fails during its drain is planned, until the drain ends.
func (tr *truth) isWrong(about subject) condition {
	failed := func(s sample) bool { return s.Wrong[about] }
	kind, id := about.split()
	if kind != control.EpisodeSiteDown && kind != control.EpisodeNodeDown {
		return failed
	}
	var planned []interval
	// No server can know that a subject worked while none was watching.
	for _, run := range tr.findRuns(func(s sample) bool { return failed(s) || s.Sight == unseen }) {
		for _, drain := range tr.findRuns(isDrained(id)) {
			if drain.has(run.from) {
				planned = append(planned, interval{run.from, drain.to})
			}
		}
	}
	return func(s sample) bool {
		return failed(s) && !slices.ContainsFunc(planned, func(v interval) bool { return v.has(s.At) })
	}
}

func (tr *truth) listSubjects() (all []subject) {
	for _, id := range hostingSites {
		all = append(all, subjectOf(control.EpisodeSiteDown, id), subjectOf(control.EpisodeDrain, id))
	}
	for _, id := range nodes {
		all = append(all, subjectOf(control.EpisodeNodeDown, id), subjectOf(control.EpisodeDrain, id))
	}
	for _, name := range names {
		all = append(all, subjectOf(control.EpisodeNameDown, name.label+"."+zone))
	}
	for i := range tr.Members {
		id := fmt.Sprint("ns", i+1)
		all = append(all, subjectOf(control.EpisodeServerDown, id), subjectOf(control.EpisodeCutOff, id))
	}
	return all
}

// report is an episode or one of its consequences.
type report struct {
	control.Episode
	interval
	hasOwnLine bool
}

func listAllReports(episodes []control.Episode) (all []report) {
	for _, e := range episodes {
		all = append(all, report{e, interval{e.Start, e.Start.Add(time.Duration(e.Seconds) * time.Second)}, true})
		for _, r := range listAllReports(e.Consequences) {
			r.hasOwnLine = false
			all = append(all, r)
		}
	}
	return all
}

func listReports(episodes []control.Episode, about subject) []report {
	kind, id := about.split()
	return slices.DeleteFunc(listAllReports(episodes), func(r report) bool { return r.Kind != kind || !slices.Contains(r.Subjects, id) })
}

// judge compares a story with the truth.
type judge struct {
	*truth
	t     *testing.T
	tell  func(control.StoryRequest) (control.Story, error)
	story control.Story

	outages, seenWhole, misses, inventions, stretches int
	worstError, worstShare                            time.Duration
}

func compare(t *testing.T, tr *truth, tell func(control.StoryRequest) (control.Story, error)) {
	j := &judge{truth: tr, t: t, tell: tell}
	since, until := tr.period()
	j.story = j.ask("", interval{since, until})
	j.doubtLastWitness()
	for _, about := range tr.listSubjects() {
		j.checkOutages(about)
		j.checkInventions(about)
		j.checkAvailability(about, interval{since, until})
	}
	j.checkOtherEpisodes()
	j.checkCommands()
	t.Logf("figures: outages=%d seen-whole=%d worst-error=%.0f misses=%d inventions=%d commands=%d stretches=%d worst-down-total=%.0f",
		j.outages, j.seenWhole, j.worstError.Seconds(), j.misses, j.inventions, len(tr.Commands), j.stretches, j.worstShare.Seconds())
}

func (j *judge) ask(id string, period interval) control.Story {
	story, err := j.tell(control.StoryRequest{Subject: id, Since: period.from, Until: period.to})
	if err != nil {
		j.t.Fatalf("the story of %q %v: %v", id, period, err)
	}
	return story
}

// doubtLastWitness allows that nobody knows how long a server ran before it was killed, and that it records nothing while it is
// being upgraded. That matters only if no other server is watching.
func (j *judge) doubtLastWitness() {
	for i, s := range j.Samples {
		watching := 0
		for n := range j.Members {
			id := fmt.Sprint("ns", n+1)
			isUpgrade := func(c command) bool { return c.Server == id && c.Subject == "" && c.during().widen(together).has(s.At) }
			if !s.Wrong[subjectOf(control.EpisodeCutOff, id)] && !j.endsSoon(id, s) && !slices.ContainsFunc(j.Commands, isUpgrade) {
				watching++
			}
		}
		if s.Sight == seen && watching == 0 {
			j.Samples[i].Sight = murky
		}
	}
}

func (c command) during() interval { return interval{c.From, c.To} }

// isKnowable returns when the servers could know a subject's state. A server knows of its own absence once it is back.
func (tr *truth) isKnowable(about subject) condition {
	switch kind, id := about.split(); kind {
	case control.EpisodeServerDown, control.EpisodeDrain:
		return func(sample) bool { return true }
	case control.EpisodeCutOff:
		return func(s sample) bool { return !tr.endsSoon(id, s) || !s.Wrong[about] }
	}
	return func(s sample) bool { return isSeen(s) && !s.Excused[about] }
}

// endsSoon reports whether a server is off, or so close to its end that its record may lack the second.
func (tr *truth) endsSoon(server string, s sample) bool {
	isOff := func(s sample) bool { return s.Wrong[subjectOf(control.EpisodeServerDown, server)] }
	return tr.measure(interval{s.At, s.At.Add(tolerance)}, isOff) > 0
}

// checkOutages requires exactly one report of each outage, with its length.
func (j *judge) checkOutages(about subject) {
	knowable := j.isKnowable(about)
	for _, run := range j.findRuns(j.isWrong(about)) {
		known := j.measure(run, knowable)
		if known < noticeable {
			continue
		}
		j.outages++
		reports := j.joinAcrossDoubt(j.findReports(about, run))
		if len(reports) == 0 && j.isPartOfOtherLine(about, run) {
			continue
		}
		if len(reports) != 1 {
			j.misses++
			j.t.Errorf("%s %v has %d reports, want 1", about, run, len(reports))
			continue
		}
		r := reports[0]
		miss := (r.length() - run.length()).Abs()
		around := run.widen(together)
		switch {
		case j.measure(around, func(s sample) bool { return !knowable(s) }) == 0:
			j.seenWhole++
			j.worstError = max(j.worstError, miss)
			if miss > tolerance || r.from.Sub(run.from).Abs() > tolerance+time.Second { // the start is rounded down
				j.t.Errorf("%s %v is reported %v", about, run, r.interval)
			}
			j.checkCause(about, run, r)
		case r.length() < known-tolerance:
			j.t.Errorf("%s %v is reported %v, want at least the %v that were seen", about, run, r.interval, known.Round(time.Second))
		case r.length() < run.length()-tolerance && !r.AtLeast:
			j.t.Errorf("%s %v is reported %v, want \"at least\"", about, run, r.interval)
		}
	}
}

func (j *judge) findReports(about subject, run interval) []report {
	reports := listReports(j.story.Episodes, about)
	for i, r := range reports {
		if end := j.Samples[len(j.Samples)-1].At; r.to.After(end) { // a drain can outlast the night
			reports[i].to = end
		}
	}
	return slices.DeleteFunc(reports, func(r report) bool {
		return !r.from.Before(run.to.Add(-together)) || !r.to.After(run.from.Add(together))
	})
}

// joinAcrossDoubt counts two reports as one if the servers disagreed between them, and so cannot know that it was one outage.
func (j *judge) joinAcrossDoubt(reports []report) (joined []report) {
	slices.SortFunc(reports, func(a, b report) int { return a.from.Compare(b.from) })
	isInDoubt := func(s sample) bool { return s.Sight == split || s.Sight == murky }
	for _, r := range reports {
		last := len(joined) - 1
		if last >= 0 && joined[last].AtLeast && r.AtLeast && j.measure(interval{joined[last].to, r.from}, isInDoubt) >= tolerance {
			joined[last].to = r.to
		} else {
			joined = append(joined, r)
		}
	}
	return joined
}

// isPartOfOtherLine accepts a node that was down with its site, and the drain of what was already down.
func (j *judge) isPartOfOtherLine(about subject, run interval) bool {
	switch kind, id := about.split(); kind {
	case control.EpisodeNodeDown:
		site := subjectOf(control.EpisodeSiteDown, siteOf(id))
		reports := j.joinAcrossDoubt(j.findReports(site, run))
		return len(reports) == 1 && reports[0].length() >= j.measure(run, isSeen)-tolerance
	case control.EpisodeDrain:
		first := interval{run.from, run.from.Add(time.Second)}
		return j.measure(first, func(s sample) bool {
			return s.Wrong[subjectOf(control.EpisodeSiteDown, id)] || s.Wrong[subjectOf(control.EpisodeNodeDown, id)]
		}) > 0
	}
	return false
}

// checkCause requires that a name that died with a node, and a server that was lost with its site, have no line of their own.
func (j *judge) checkCause(about subject, run interval, r report) {
	var causes []subject
	switch kind, id := about.split(); kind {
	case control.EpisodeNameDown:
		name := names[slices.IndexFunc(names, func(n steeredName) bool { return strings.HasPrefix(id, n.label) })]
		for _, node := range name.nodes {
			causes = append(causes, subjectOf(control.EpisodeNodeDown, node))
		}
	case control.EpisodeServerDown, control.EpisodeCutOff:
		causes = append(causes, subjectOf(control.EpisodeSiteDown, sites[id[len(id)-1]-'1']))
	}
	for _, cause := range causes {
		for _, of := range j.findRuns(j.isWrong(cause)) {
			isJustThen := of.from.Sub(run.from).Abs() <= together/2 && of.length() >= noticeable
			start := interval{of.from.Add(-together), of.from.Add(noticeable)}
			if r.hasOwnLine && isJustThen && j.measure(start, func(s sample) bool { return !isSeen(s) }) == 0 {
				j.t.Errorf("%s %v has its own line, want it in that of %s", about, run, cause)
			}
		}
	}
}

// checkInventions refuses a report of something that did not happen, or that includes time in which all was seen to be well.
func (j *judge) checkInventions(about subject) {
	wrong, knowable := j.isWrong(about), j.isKnowable(about)
	for _, r := range listReports(j.story.Episodes, about) {
		well := j.measure(r.interval, func(s sample) bool { return knowable(s) && !wrong(s) })
		happened := j.measure(r.widen(together), func(s sample) bool { return wrong(s) || s.Excused[about] }) > 0
		if !happened || well > tolerance+time.Second { // the start is rounded down
			j.inventions++
			j.t.Errorf("%s %v is reported, but all was well for %v of that time", about, r.interval, well.Round(time.Second))
		}
	}
}

// checkOtherEpisodes allows doubt only where the servers could not know, and requires it of a pair that was split.
func (j *judge) checkOtherEpisodes() {
	var disputes []report
	for _, r := range listAllReports(j.story.Episodes) {
		switch r.Kind {
		case control.EpisodeDisputed:
			disputes = append(disputes, r)
			if j.measure(r.interval, isSeen) > tolerance {
				j.t.Errorf("the story says %q %v, but the servers could know", r.Headline, r.interval)
			}
		case control.EpisodeFlapping, control.EpisodeUnrecorded:
			j.inventions++
			j.t.Errorf("the story says %q %v, which did not happen", r.Headline, r.interval)
		}
	}
	for _, site := range hostingSites {
		isInDoubt := func(s sample) bool {
			isOnRecord := s.Sight == split && !j.endsSoon("ns1", s) && !j.endsSoon("ns2", s)
			return isOnRecord && !isDrained(site)(s) && !s.Wrong[subjectOf(control.EpisodeSiteDown, site)]
		}
		for _, run := range j.findRuns(isInDoubt) {
			isAboutIt := func(r report) bool { return slices.Contains(r.Subjects, site) && r.has(run.from.Add(run.length()/2)) }
			if run.length() >= noticeable && !slices.ContainsFunc(disputes, isAboutIt) {
				j.t.Errorf("the pair was split %v, want the story to say that the state of %s is not known", run, site)
			}
		}
	}
}

// checkCommands requires each command exactly once.
func (j *judge) checkCommands() {
	for _, c := range j.Commands {
		found := 0
		for _, r := range listAllReports(j.story.Episodes) {
			for _, e := range r.Events {
				if e.Event == c.Event && (c.Subject == "" || slices.Contains(e.Subjects, c.Subject)) && c.during().widen(together).has(e.At) {
					found++
				}
			}
		}
		if found != 1 {
			j.t.Errorf("%s %s %v is in the story %d times, want once", c.Event, c.Subject, c.during(), found)
		}
	}
}
