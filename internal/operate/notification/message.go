package notification

import (
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/plain"
	"geodns/internal/control"
)

// Limits that keep a message within one post of a chat.
const (
	maxLine = 600
	maxText = 3500
	// A message names this many parts in its subject, in a line of its own, and in its JSON.
	maxPartsInSubject = 3
	maxPartsInLine    = 20
	maxParts          = 200
)

// event is the occasion of a message. Programs match on it.
type event string

const (
	eventStarted  event = "started"
	eventWorsened event = "worsened"
	eventImproved event = "improved"
	eventEnded    event = "ended"
	eventTest     event = "test"
)

// message is the body that receivers get.
type message struct {
	Text         string             `json:"text"`
	Event        event              `json:"event"`
	Server       string             `json:"server"`
	Incident     control.Incident   `json:"incident"`
	Consequences []control.Incident `json:"consequences,omitempty"`
	// New and Ended list the parts that have failed, and that no longer count, since the last message about the incident.
	New   []string `json:"new,omitempty"`
	Ended []string `json:"ended,omitempty"`

	// absorbed lists the parts of an ended incident that have not recovered, because another incident has them now.
	absorbed []string
}

// eventOf returns the event of a message about an open incident, or "" if there is no longer anything to say.
func eventOf(r record, c change, grew bool) event {
	switch {
	case !r.Worsened:
		return eventStarted
	case len(c.added) > 0 || grew:
		return eventWorsened
	case len(c.ended) > 0:
		return eventImproved
	}
	return ""
}

// ongoing returns the message about the open incident with an ID. Only an improvement is reported if it has a cause.
func ongoing(server, id string, occasion event, all []control.Incident) (m message, ok bool) {
	m = message{Event: occasion, Server: server}
	for _, o := range control.Outages(all) {
		if o.ID == id {
			m.Incident, m.Consequences = o.Incident, o.Consequences
			return m, occasion != ""
		}
	}
	i := slices.IndexFunc(all, func(x control.Incident) bool { return x.ID == id })
	if i < 0 {
		return m, false
	}
	m.Incident = all[i]
	return m, occasion == eventImproved
}

// ended also names the worst remaining incident, which may have replaced this one.
func ended(server, id string, r record, all []control.Incident) message {
	x := control.Incident{ID: id, Kind: r.Kind, Level: r.Level, Headline: r.Headline}
	if rest := control.Outages(all); len(rest) > 0 {
		x.Detail = "Status now: " + rest[0].Headline
	}
	return message{Event: eventEnded, Server: server, Incident: x}
}

// riskyCaveat keeps the end of a warning about a risky change from reading like a repair.
const riskyCaveat = "This warning also ends after an hour and at a restart. " +
	"Unless you have undone or accepted the change, run geodns zone history NAME for the zone in the first message."

// subject returns the first line, which may be all that a pager shows.
func (m *message) subject() string {
	label, text := string(m.Event), m.Incident.Headline
	switch m.Event {
	case eventStarted:
		label = string(m.Incident.Level)
	case eventWorsened:
		label = string(m.Incident.Level) + ", worsened"
		text += listed(" New: ", m.New, maxPartsInSubject)
	case eventImproved:
		text = listed("Ended for ", m.Ended, maxPartsInSubject) + " Still open: " + text
	case eventEnded:
		text += listed(" Another incident still affects ", m.absorbed, maxPartsInSubject)
	}
	return fmt.Sprintf("%s (geodns on %s): %s", strings.ToUpper(label), m.Server, text)
}

// listed returns a sentence with up to limit names, or "" if there are none.
func listed(start string, names []string, limit int) string {
	if len(names) == 0 {
		return ""
	}
	return start + plain.List(names, limit) + "."
}

// lines returns the message as plain text, beginning with its subject.
func (m *message) lines() (lines []string) {
	size := 0
	add := func(text string) {
		text = plain.Clip(plain.Text(strings.TrimSpace(text)), maxLine, "..")
		if size += len(text); text != "" && size < maxText {
			lines = append(lines, text)
		}
	}
	x := &m.Incident
	add(m.subject())
	if len(m.New) > maxPartsInSubject || (m.Event == eventStarted && len(m.New) == maxPartsInSubject) {
		add(listed("Failed: ", m.New, maxPartsInLine))
	}
	if m.Event != eventImproved || len(m.Ended) > maxPartsInSubject {
		add(listed("Ended for ", m.Ended, maxPartsInLine))
	}
	if x.Kind == control.KindRisky && (m.Event == eventEnded || len(m.Ended) > 0) {
		add(riskyCaveat)
	}
	add(x.Detail)
	for _, a := range []*control.Advice{x.Answer(control.UsersQuestion), x.Next} {
		if a == nil {
			continue
		}
		add(a.Question + " " + a.Short + " " + a.Long)
		for _, command := range a.Commands {
			add(command)
		}
	}
	for _, text := range (&control.Outage{Consequences: m.Consequences}).Effects() {
		add("As a result: " + text)
	}
	return lines
}

// forChat makes each line a code span, the only way to disable markup in both Slack and Mattermost. They
// expand <!channel> even there, and Mattermost would show &lt; as it is.
func forChat(lines []string) string {
	inert := strings.NewReplacer("`", "'", "<", "\u2039", "@", "@\u200b", "\n", "`\n`")
	return "`" + inert.Replace(strings.Join(lines, "\n")) + "`"
}
