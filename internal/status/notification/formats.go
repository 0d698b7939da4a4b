package notification

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/retryafter"
	"geodns/internal/config"
	"geodns/internal/control"
)

// This file puts a message into the format of each service.
//
// PagerDuty and Alertmanager keep alerts. An alert stands for one incident at one severity, so that a rise pages even
// a person who has acknowledged the warning. The new alert fires before the previous one is resolved.

func keepsAlerts(to config.Receiver) bool {
	return to.Format == config.FormatPagerDuty || to.Format == config.FormatAlertmanager
}

func lowestOf(to config.Receiver) severity { return severityOf(control.Level(to.Level)) }

// fires reports whether the receiver has an alert for the incident after the message.
func (m *message) fires(to config.Receiver) bool {
	return m.Event != eventEnded && m.alert >= lowestOf(to)
}

// resolves reports whether the alert of the previous message is over.
func (m *message) resolves() bool { return m.Event == eventEnded || m.alert != m.previous }

// alertID is the same on all servers, except that each server's test must page.
func (m *message) alertID() string {
	if m.Event == eventTest {
		return m.Incident.ID + ":" + m.Server
	}
	return m.Incident.ID
}

func encodeJSON[T message | pagerDutyEvent | []alertmanagerAlert](v T) []byte {
	body, _ := json.Marshal(v) // the types have no field that can fail
	return body
}

// encodeOwnFormat returns the JSON that chats and commands get.
func encodeOwnFormat(m message) []byte {
	m.Text = m.formatForChat()
	m.New = m.New[:min(len(m.New), maxParts)]
	m.Ended = m.Ended[:min(len(m.Ended), maxParts)]
	return encodeJSON(m)
}

// pagerDutyEvent is an alert event of the Events API v2.
type pagerDutyEvent struct {
	RoutingKey string           `json:"routing_key"`
	Action     string           `json:"event_action"`
	DedupKey   string           `json:"dedup_key"`
	Payload    pagerDutyPayload `json:"payload,omitzero"`
}

type pagerDutyPayload struct {
	Summary  string            `json:"summary"` // up to 1,024 characters, which is more than maxLine
	Source   string            `json:"source"`
	Severity string            `json:"severity"`
	Class    string            `json:"class"`
	Details  map[string]string `json:"custom_details"`
}

func sendToPagerDuty(to config.Receiver, m *message, call caller) error {
	var events []pagerDutyEvent
	add := func(action string, s severity, payload pagerDutyPayload) {
		// An ID can be longer than the 255 characters of a key. Other releases must compute the same key.
		key := fmt.Sprintf("geodns-%s-%x", s, sha256.Sum256([]byte(to.Name+" "+m.alertID())))
		events = append(events, pagerDutyEvent{string(to.Secret.Reveal()), action, key, payload})
	}
	if m.fires(to) {
		lines := m.lines()
		add("trigger", m.alert, pagerDutyPayload{
			Summary: lines[0], Source: m.Server, Severity: m.alert.String(), Class: m.Incident.Kind,
			Details: map[string]string{"incident": m.Incident.ID, "text": strings.Join(lines, "\n")},
		})
	}
	for s := critical; s >= info; s-- {
		// Alerts never expire there, and a failed attempt or a partition may have left one of another severity.
		mayBeLeft := m.Event == eventEnded && s >= lowestOf(to)
		if mayBeLeft || (m.resolves() && s == m.previous) {
			add("resolve", s, pagerDutyPayload{})
		}
	}
	for _, e := range events {
		if _, err := call(postJSON(encodeJSON(e))); err != nil {
			return err
		}
	}
	return nil
}

// alertmanagerAlert is an entry for POST /api/v2/alerts. The labels identify it, so they must not name the sender.
type alertmanagerAlert struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	EndsAt      time.Time         `json:"endsAt,omitzero"`
}

// sendToAlertmanager uses only Alertmanager's clock. A wrong one here would end an alert at once, or days late.
func sendToAlertmanager(to config.Receiver, m *message, call caller) error {
	makeAlert := func(s severity, end time.Time) []alertmanagerAlert {
		lines := m.listInertLines(specialInText) // Alertmanager's templates pass them to chats unescaped
		return []alertmanagerAlert{{
			Labels: map[string]string{
				"alertname": "GeodnsIncident", "receiver": to.Name, "severity": s.String(),
				"kind": m.Incident.Kind, "incident": humanize.Text(m.alertID()),
			},
			Annotations: map[string]string{"summary": lines[0], "description": strings.Join(lines[1:], "\n")},
			EndsAt:      end,
		}}
	}
	firing := []alertmanagerAlert{} // an empty list only asks for the time
	if m.fires(to) {
		firing = makeAlert(m.alert, time.Time{})
	}
	header, err := call(postJSON(encodeJSON(firing)))
	if err != nil || !m.resolves() || m.previous < lowestOf(to) {
		return err
	}
	_, err = call(postJSON(encodeJSON(makeAlert(m.previous, retryafter.ServerTime(header, time.Now())))))
	return err
}

// formatForNtfy keeps users' text out of the headers, which ntfy decodes. maxText keeps the body below the 4,096 bytes
// at which ntfy would make it an attachment.
func formatForNtfy(m *message) request {
	priority := [...]string{info: "default", warning: "default", critical: "urgent"}[severityOf(m.Incident.Level)]
	if m.Event == eventImproved || m.Event == eventEnded {
		priority = "low"
	}
	header := http.Header{"Content-Type": {"text/plain; charset=utf-8"}, "X-Title": {"geodns: " + m.label()}, "X-Priority": {priority}}
	return request{http.MethodPost, header, []byte(strings.Join(m.lines(), "\n"))}
}
