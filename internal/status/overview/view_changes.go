package overview

import (
	"cmp"
	"net/netip"
	"os"
	"os/user"
	"slices"
	"strings"
	"time"

	"geodns/internal/control"
)

// mergeWindow is the time within which equal changes to several subjects are shown as one.
const mergeWindow = 10 * time.Second

// listChanges returns the journal's entries and the edits of zones, newest first. Incidents have their own limit, so that
// no deploy or flapping node pushes out an outage.
func listChanges(s *survey, edits []control.Event) []control.Event {
	var incidents []control.Event
	others := edits
	entries := s.Journal.newest()
	pinned := choosePinned(entries, s.Now)
	for i, e := range entries {
		event := describe(s, e)
		if event.Pinned = slices.Contains(pinned, i); event.By == control.ByIncident {
			incidents = append(incidents, event)
		} else {
			others = append(others, event)
		}
	}
	slices.SortStableFunc(incidents, func(a, b control.Event) int { return trueFirst(a.Pinned, b.Pinned) }) // to survive the limit
	newestFirst := func(a, b control.Event) int { return b.At.Compare(a.At) }
	slices.SortStableFunc(others, newestFirst)
	list := append(dated(s, incidents), dated(s, mergeChanges(others))...)
	slices.SortStableFunc(list, newestFirst)
	return list
}

// pinLasts is how long the page keeps an incident in view after its last line.
const pinLasts = 24 * time.Hour

// choosePinned returns the positions of the lines about the latest critical incident, or else the latest warning: that
// with which it reached the level, and that of its end. The newest entries must come first.
func choosePinned(entries []entry, now time.Time) []int {
	for _, level := range []control.Level{control.LevelCritical, control.LevelWarning} {
		hasLevel := func(e entry) bool {
			return wordings[e.fields["event"]].by == control.ByIncident && e.fields["severity"] == string(level)
		}
		latest := slices.IndexFunc(entries, hasLevel)
		if latest < 0 || now.Sub(entries[latest].at) > pinLasts {
			continue
		}
		// A cause tells the story better than its consequence, which is logged later.
		lines := findStartAndEnd(entries, entries[latest].fields["incident"], hasLevel)
		cause := entries[lines[0]].fields["cause"]
		ofCause := findStartAndEnd(entries, cause, hasLevel)
		if len(ofCause) > 0 && hasLevel(entries[ofCause[0]]) && now.Sub(entries[slices.Min(ofCause)].at) <= pinLasts {
			return ofCause
		}
		return lines
	}
	return nil
}

// findStartAndEnd returns the positions of the latest matching line that opens or changes an incident, and of the end after it.
func findStartAndEnd(entries []entry, id string, matches func(entry) bool) (lines []int) {
	for i, e := range entries {
		switch {
		case id == "" || e.fields["incident"] != id:
		case e.fields["event"] == EventIncidentEnded:
			lines = []int{i}
		case matches(e):
			return append([]int{i}, lines...)
		}
	}
	return lines
}

// mergeChanges joins equal changes to several subjects. The newest must come first.
func mergeChanges(events []control.Event) (list []control.Event) {
	var subjects [][]string
	for _, event := range events {
		merged := false
		for i := len(list) - 1; i >= 0 && !merged && list[i].At.Sub(event.At) < mergeWindow; i-- {
			if merged = list[i].Text == event.Text && list[i].Site == event.Site && list[i].By == event.By; merged {
				subjects[i] = append(subjects[i], event.Subject)
			} else if slices.Contains(subjects[i], event.Subject) {
				break // keep each subject's changes in order
			}
		}
		if !merged {
			if len(list) == maxEvents {
				break
			}
			list, subjects = append(list, event), append(subjects, []string{event.Subject})
		}
	}
	for i := range list {
		slices.Sort(subjects[i])
		list[i].Subject = join(subjects[i])
	}
	return list
}

func describe(s *survey, e entry) control.Event {
	fill := func(text string) string { return os.Expand(text, func(key string) string { return e.fields[key] }) }
	w := wordings[e.fields["event"]]
	out := control.Event{At: e.at, Subject: short(fill(w.subject)), Text: fill(w.text), By: fill(w.by)}
	if w.by == control.ByIncident {
		return out
	}
	if strings.HasPrefix(e.fields["event"], "drain-") {
		out.Text += (&control.Drain{Owner: e.fields["owner"]}).For()
	}
	if e.fields["event"] == "transferred-drains-changed" {
		out.Text += ", now: " + cmp.Or(e.fields["names"], "none")
	}
	wentDown := e.fields["event"] == healthEvent && e.fields["to"] == "down"
	if wentDown || e.fields["event"] == "drain-set" {
		out.Text = because(out.Text, e.fields["reason"])
	}
	if token := e.fields["token"]; token != "" && out.By != "verdict" {
		out.By = "token " + token
	} else if uid := e.fields["uid"]; uid != "" && out.By == "command" {
		out.By = s.nameUser(uid)
	} else if out.By == "verdict" {
		out.By = "geodns"
	}
	a, _ := netip.ParseAddr(out.Subject)
	if n := cmp.Or(s.byAddr[a], s.byHost[e.fields["address"]]); n != nil {
		out.Subject, out.Site = n.Name, n.site.ID
		if wentDown && n.failsWithoutBeingDown() {
			out.Text = because("failed a check", e.fields["reason"])
		}
	} else if x := s.siteNamed(out.Subject, e.fields["zone"]); x != nil {
		out.Subject, out.Site = x.Name, x.ID
	}
	return out
}

// failsWithoutBeingDown reports whether the verdict "down" would contradict the node's standing.
func (n *node) failsWithoutBeingDown() bool {
	servesBrokenName := slices.ContainsFunc(n.names, (*name).isBroken)
	return n.Standing == control.StandingBusy || n.Standing == control.StandingFlaky || (servesBrokenName && !n.down())
}

// nameUser looks each user up only once, because hundreds of changes can have the same one.
func (s *survey) nameUser(uid string) string {
	if s.userNames[uid] == "" {
		s.userNames[uid] = "uid " + uid
		if u, err := user.LookupId(uid); err == nil {
			s.userNames[uid] = u.Username
		}
	}
	return s.userNames[uid]
}
