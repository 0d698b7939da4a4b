package explain

import (
	"slices"

	"geodns/internal/steer"
)

// widenings describes the stages that add records to an answer.
var widenings = map[steer.Stage]struct{ name, kept, note, verdict string }{
	steer.Serving: {
		name:    "busy",
		kept:    "it still serves",
		note:    "the nodes seem too busy, so those that still serve count as live, at all sites that this client may use",
		verdict: "; the nodes seem too busy, so all that still serve stay in use",
	},
	steer.Passing: {
		name:    "busy",
		kept:    "it passes its probes again",
		note:    "the nodes seemed too busy, so those that pass their probes count as live, at all sites that this client may use",
		verdict: "; the nodes seemed too busy, so all that pass their probes stay in use",
	},
	steer.Restarted: {
		name:    "restarted",
		kept:    "it passes its probes again",
		note:    "a node that has restarted or was busy serves beside those that replaced it, until it has passed enough probes",
		verdict: "; a node that has restarted or was busy serves beside those that replaced it",
	},
	steer.Receiving: {
		name:    "deferring",
		note:    "the first choice defers mail, so senders also get the next mail server",
		verdict: "; the first choice defers mail, so senders also get the next mail server",
	},
}

// added reports whether record i is a candidate only because it is busy or has restarted.
func (ch *chain) added(i int) bool {
	isWidened := ch.choice.Result.Widened != steer.Normal
	return isWidened && ch.members[i].Standing(steer.Normal).Widens() && slices.Contains(ch.choice.Candidates, uint16(i))
}

// widenedSites returns the site selection step of an answer that was widened.
func (ch *chain) widenedSites() Step {
	s := newStep("sites", "policy="+ch.r.PolicyName()+"; "+widenings[ch.choice.Result.Widened].note)
	for id := range steer.SiteID(ch.r.Sites()) {
		if slices.ContainsFunc(ch.choice.Candidates, func(i uint16) bool { return ch.members[i].SiteID == id }) {
			s.In = append(s.In, Item{Name: ch.m.SiteName(ch.r, id)})
		}
	}
	return s
}

// narrowedNote returns the end of the note on an answer that has only some of the records that are down, or "".
func (ch *chain) narrowedNote() string {
	switch ch.choice.Result.Narrowed {
	case steer.Normal:
		return ""
	case steer.Late:
		return ", if their nodes still give right replies; they seem too busy"
	}
	return ", if their nodes accept connections or worked a moment ago"
}
