package notification

import (
	"fmt"
	"strings"

	"geodns/internal/base/plain"
	"geodns/internal/server/control"
)

// Limits that keep a message within one post of a chat.
const maxLine, maxText = 600, 3500

// message is the body that receivers get.
type message struct {
	Text         string             `json:"text"`
	Event        string             `json:"event"` // started, worsened, ended or test
	Server       string             `json:"server"`
	Incident     control.Incident   `json:"incident"`
	Consequences []control.Incident `json:"consequences,omitempty"`
}

// started returns the message about the incident with an ID, if that is still a root.
func started(server, id string, all []control.Incident) (m message, ok bool) {
	for _, o := range control.Outages(all) {
		if o.ID == id {
			return message{Event: "started", Server: server, Incident: o.Incident, Consequences: o.Consequences}, true
		}
	}
	return m, false
}

// ended also names the worst remaining incident, which may have replaced this one.
func ended(server, id string, r record, all []control.Incident) message {
	x := control.Incident{ID: id, Kind: r.Kind, Level: r.Level, Headline: r.Headline}
	if rest := control.Outages(all); len(rest) > 0 {
		x.Detail = "Status now: " + rest[0].Headline
	}
	if r.Kind == control.KindRisky {
		x.Detail = strings.TrimSpace("This warning also ends after an hour and at a restart. " +
			"Unless you have undone or accepted the change, run geodns zone history NAME for the zone in the first message. " + x.Detail)
	}
	return message{Event: "ended", Server: server, Incident: x}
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
	x, label := &m.Incident, m.Event
	switch m.Event {
	case "started":
		label = string(x.Level)
	case "worsened":
		label = string(x.Level) + ", worsened"
	}
	add(fmt.Sprintf("%s (geodns on %s): %s", strings.ToUpper(label), m.Server, x.Headline))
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
