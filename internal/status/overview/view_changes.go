package overview

import (
	"slices"
	"time"

	"geodns/internal/control"
)

// mergeWindow is the time within which equal changes to several subjects are shown as one.
const mergeWindow = 10 * time.Second

// listChanges returns the minor episodes of the history and the edits of zones, newest first.
func listChanges(s *survey, edits []control.Event) []control.Event {
	newestFirst := func(a, b control.Event) int { return b.At.Compare(a.At) }
	slices.SortStableFunc(edits, newestFirst)
	list := mergeChanges(edits)
	if s.Past != nil {
		for _, e := range s.Past.Changes {
			change := control.Event{At: e.Start, Text: sentences(e.Headline, e.Detail)}
			if len(e.Sites) == 1 {
				change.Site = e.Sites[0]
			}
			list = append(list, change)
		}
	}
	slices.SortStableFunc(list, newestFirst)
	return dated(s, list)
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
