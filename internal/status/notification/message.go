package notification

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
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
	eventRepeated event = "repeated"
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
	// first is when the first message about the incident was sent, or zero if that is unknown.
	first time.Time
	// alert is the incident's severity for the receiver after this message, and previous is that before it.
	alert, previous severity
	// routine is set if its delivery is not worth a line in the log.
	routine bool
}

// eventOf returns the event of a message about an open incident, or "" if there is no longer anything to say.
func eventOf(r record, c change, grew bool) event {
	switch {
	case !r.Worsened:
		return eventStarted
	case grew, len(c.added) > 0 && !c.refilled:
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
	x := r.toIncident(id)
	rest := control.Outages(all)
	// The headline of the warnings only counts them.
	if i := slices.IndexFunc(rest, func(o control.Outage) bool { return o.Kind != control.KindWarnings }); i >= 0 {
		x.Detail = "Status now: " + rest[i].Headline
	} else if len(rest) > 0 {
		x.Detail = "Status now: No incident is open. A warning remains on " + server + ": " + rest[0].Detail
	}
	return message{Event: eventEnded, Server: server, Incident: x, previous: severityOf(r.Level)}
}

// riskyCaveat keeps the end of a warning about a risky change from reading like a repair.
const riskyCaveat = "This warning also ends after an hour and at a restart. " +
	"Unless you have undone or accepted the change, run geodns zone history NAME for the zone in the first message."

// label returns the first words, on which the rules of pagers match. They contain no text of users.
func (m *message) label() string {
	label := string(m.Event)
	switch {
	case m.Event == eventStarted:
		label = string(m.Incident.Level)
	case m.Event == eventWorsened, m.Event == eventRepeated, m.Event == eventTest && m.alert == critical:
		label = string(m.Incident.Level) + ", " + label
	}
	return strings.ToUpper(label)
}

// subject returns the first line, which may be all that a pager shows.
func (m *message) subject() string {
	text := m.Incident.Headline
	switch m.Event {
	case eventWorsened:
		added, emptied := splitParts(m.New)
		text += listed(" New: ", added, maxPartsInSubject) + listed(" Now empty: ", emptied, maxPartsInSubject)
	case eventImproved:
		text = cmp.Or(m.endedParts(maxPartsInSubject), "The level is now "+string(m.Incident.Level)+".") + " Still open: " + text
	case eventEnded:
		text = `This alert is over: "` + firstSentence(text) + `"`
		text += listed(" Another incident still affects ", slices.Concat(splitParts(m.absorbed)), maxPartsInSubject)
	}
	return fmt.Sprintf("%s (geodns on %s): %s", m.label(), m.Server, text)
}

// sentenceEnd does not match short or capitalised abbreviations, as in "St. Louis".
var sentenceEnd = regexp.MustCompile(` [a-z]\S{2,}\. `)

// firstSentence shortens a headline. Its further sentences are about the effects at the time, which are out of date.
func firstSentence(headline string) string {
	if at := sentenceEnd.FindStringIndex(headline); at != nil {
		return strings.TrimSpace(headline[:at[1]])
	}
	return headline
}

// splitParts returns the names that are empty apart from the other parts. It omits an empty name that is also among
// those, with a type.
func splitParts(all []string) (others, empty []string) {
	listed := map[string]bool{}
	for _, part := range all {
		if name, ok := control.CutEmptyPart(part); ok {
			empty = append(empty, name)
			continue
		}
		others = append(others, part)
		name, _, _ := strings.Cut(part, " ")
		listed[name] = true
	}
	return others, slices.DeleteFunc(empty, func(name string) bool { return listed[name] })
}

// endedParts returns the sentences about the parts that no longer count, with up to limit names in each.
func (m *message) endedParts(limit int) string {
	start := "Ended for "
	if slices.Contains([]string{"site-down", "nodes-down", "nodes-flaky", "name-down"}, m.Incident.Kind) {
		start = "Recovered, drained or removed: " // the status does not tell which
	}
	others, refilled := splitParts(m.Ended)
	return strings.TrimSpace(listed(start, others, limit) + listed(" No longer empty: ", refilled, limit))
}

// listed returns a sentence with up to limit names, or "" if there are none.
func listed(start string, names []string, limit int) string {
	if len(names) == 0 {
		return ""
	}
	return start + humanize.List(names, limit) + "."
}

// lines returns the message as plain text, beginning with its subject.
func (m *message) lines() (lines []string) {
	size := 0
	add := func(text string) {
		text = humanize.Clip(humanize.Text(strings.TrimSpace(text)), maxLine, "..")
		if size += len(text); text != "" && size < maxText {
			lines = append(lines, text)
		}
	}
	x := &m.Incident
	add(m.subject())
	failed := slices.Concat(splitParts(m.New))
	headlineMayOmit := m.Event == eventStarted && len(failed) == maxPartsInSubject
	if len(failed) > maxPartsInSubject || headlineMayOmit || m.Event == eventImproved {
		add(listed("Failed: ", failed, maxPartsInLine))
	}
	if m.Event != eventImproved || len(m.Ended) > maxPartsInSubject {
		add(m.endedParts(maxPartsInLine))
	}
	if x.Kind == control.KindRisky && (m.Event == eventEnded || len(m.Ended) > 0) {
		add(riskyCaveat)
	}
	if !m.first.IsZero() { // the time in the detail is that of the latest failure
		add(m.first.UTC().Format("First reported on 2 Jan at 15:04 UTC."))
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
		if slices.ContainsFunc(a.Commands, control.IsForOneServer) {
			add("That command is for the server " + m.Server + ".")
		}
	}
	for _, text := range (&control.Outage{Consequences: m.Consequences}).Effects() {
		add("As a result: " + text)
	}
	return lines
}

// formatForChat makes each line a code span, the only way to disable markup in both Slack and Mattermost. They
// expand <!channel> even there, and Mattermost would show &lt; as it is. The label stays in front of the first span.
func (m *message) formatForChat() string {
	inert := strings.NewReplacer("`", "'", "\n", "`\n`")
	start := m.label() + " "
	rest := strings.TrimPrefix(strings.Join(m.lines(), "\n"), start)
	return start + "`" + inert.Replace(disarmMentions(rest)) + "`"
}

func disarmMentions(text string) string {
	return strings.NewReplacer("<", "\u2039", "@", "@\u200b").Replace(text)
}
