package notification

import (
	"slices"

	"geodns/internal/control"
)

// keepUnsent puts back the outage of a site that was drained before the first message, until that message is sent.
// A site that goes down during its drain never had an incident, so planned work stays silent.
func (t *tracker) keepUnsent(all []control.Incident) []control.Incident {
	for _, drain := range all {
		e := t.entries[drain.Continues]
		if e == nil || e.Last.Open || e.root.IsZero() {
			continue
		}
		outage := e.incident
		outage.Advice = drain.Advice
		outage.Next = drain.Next
		outage.Brief.Headline = ""              // the drain knows better who is hit
		all = append(slices.Clone(all), outage) // the other receivers share the list
		for i := range all {
			if all[i].ID == drain.ID || all[i].Cause == drain.ID {
				all[i].Cause = outage.ID
			}
		}
	}
	return t.keepDropped(all)
}

// keepDropped puts back a loss of updates until its message is sent. The next edit ends that incident, but not the loss.
func (t *tracker) keepDropped(all []control.Incident) []control.Incident {
	e := t.entries[control.KindDropped]
	if e == nil || e.root.IsZero() {
		return all
	}
	isSent := e.Last.Open && e.changeAt.IsZero()
	if isSent || slices.ContainsFunc(all, func(x control.Incident) bool { return x.ID == control.KindDropped }) {
		return all
	}
	return append(slices.Clone(all), e.incident)
}
