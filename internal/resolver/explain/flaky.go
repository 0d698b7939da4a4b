package explain

import (
	"slices"
	"strings"

	"geodns/internal/steer"
)

const isFlaky = "is flaky"

// flakyWhy describes a live record whose probes often fail, or returns "".
func (ch *chain) flakyWhy(m *steer.Member, standing steer.Standing) string {
	detail := ch.describeFlakyProbe(m)
	switch {
	case standing.Widens():
		return strings.TrimSuffix(standing.String()+": "+detail, ": ")
	case standing == steer.StandsFlaky && detail == "":
		return standing.String()
	}
	return detail
}

func (ch *chain) describeFlakyProbe(m *steer.Member) string {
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

// siteAvoided reports whether a site has enough live records, but steadier records were preferred to all of them.
func (ch *chain) siteAvoided(id steer.SiteID) bool {
	steady := func(i uint16) bool { return !ch.members[i].Flaky() }
	if ch.stage() != steer.Normal || !slices.ContainsFunc(ch.choice.Candidates, steady) {
		return false
	}
	name := ch.m.SiteName(ch.r, id)
	avoided := 0
	for i := range ch.members {
		if ch.members[i].SiteName() == name && ch.avoided(i) {
			avoided++
		}
	}
	live, _, need := ch.m.Floor(ch.r, ch.f, id)
	return avoided > 0 && avoided == live && live >= need
}

// withFlakyReason returns a trace entry with its true reason. The trace counts a flaky node as down.
func (ch *chain) withFlakyReason(x steer.TraceStep) *steer.TraceStep {
	if x.Why == "" || x.Why == steer.Serves || x.Passed {
		return &x // health did not exclude it
	}
	flakyRecord := x.Member >= 0 && x.Family == ch.f && ch.avoided(x.Member)
	flakySite := x.Site != steer.NoSite && ch.siteAvoided(x.Site)
	if flakyRecord || flakySite {
		x.Why = isFlaky
	}
	return &x
}
