package explain

import (
	"slices"

	"geodns/internal/steer"
)

// flakyWhy describes a live record whose probes often fail, or returns "".
func (ch *chain) flakyWhy(m *steer.Member) string {
	if ch.flaky == nil || ch.m.Slots == nil {
		return ""
	}
	for _, p := range ch.probesOf(m) {
		if text := ch.flaky(p.Slot); text != "" {
			return "check " + p.Check + " of " + p.Target + " is " + text
		}
	}
	return ""
}

// avoided reports whether record i is flaky, and no candidate.
func (ch *chain) avoided(i int) bool {
	return ch.members[i].Flaky() && !slices.Contains(ch.choice.Candidates, uint16(i))
}
