package notification

import (
	"slices"
	"time"

	"geodns/internal/control"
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
	// aftermath says what has become of the parts that have ended.
	aftermath control.Aftermath
	// first is when the first message about the incident was sent, or zero if that is unknown.
	first time.Time
	// alert is the incident's severity for the receiver after this message, and previous is that before it.
	alert, previous severity
	// routine is set if its delivery is not worth a line in the log.
	routine bool
}

// isAboutNodes reports whether the incident's parts are nodes and steered names.
func (m *message) isAboutNodes() bool {
	return slices.Contains([]string{control.KindSiteDown, "nodes-down", "nodes-flaky", "name-down"}, m.Incident.Kind)
}

func (m *message) needsAftermath() bool {
	return m.isAboutNodes() && (m.Event == eventEnded || len(m.Ended) > 0)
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
