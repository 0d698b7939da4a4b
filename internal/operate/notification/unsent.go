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
		all = append(slices.Clone(all), outage) // the other receivers share the list
		for i := range all {
			if all[i].ID == drain.ID || all[i].Cause == drain.ID {
				all[i].Cause = outage.ID
			}
		}
	}
	return all
}
