package notification

import (
	"cmp"
	"time"

	"geodns/internal/control"
)

// This file has what the servers share about an incident.

// record is the last message that a receiver got about an incident. Other releases read its JSON.
type record struct {
	// At is in Unix milliseconds, but always after that of the previous record. The newest record wins.
	At int64 `json:"at"`
	// By is a server that saw the incident itself, usually the sender.
	By       string        `json:"by"`
	Open     bool          `json:"open"`
	Flaps    uint          `json:"flaps"`
	Kind     string        `json:"kind"`
	Level    control.Level `json:"level"`
	Headline string        `json:"headline"`
	Extent   extent        `json:"extent"`
	// Worsened is set if the incident was open before this message.
	Worsened bool `json:"worsened"`
	// Failed stands for the parts that the message counted as failed.
	Failed sketch `json:"failed,omitempty"`
}

func (r record) toIncident(id string) control.Incident {
	return control.Incident{ID: id, Kind: r.Kind, Level: r.Level, Headline: r.Headline}
}

func (r record) expired(now time.Time) bool { return !r.Open && now.Sub(time.UnixMilli(r.At)) > keep }

// compare orders records by age. It ignores their contents, because updateParts adds a missing sketch.
func (r record) compare(o record) int {
	return cmp.Or(cmp.Compare(r.At, o.At), cmp.Compare(r.By, o.By))
}

// extent measures an outage, so that one that turns critical is reported again, although it has no new part. It only
// grows in the records of an open incident, until its level falls. That bounds their number.
type extent struct {
	Critical int `json:"critical"` // subjects of the critical incidents, among the cause and its consequences
	Subjects int `json:"subjects"` // of the cause; it is read only for a stored record without a sketch
}

func extentOf(id string, all []control.Incident) (n extent) {
	for _, x := range all {
		if x.ID == id {
			n.Subjects += len(x.Subjects)
		}
		if x.Level == control.LevelCritical && (x.ID == id || x.Cause == id) {
			n.Critical += max(1, len(x.Subjects))
		}
	}
	return n
}

func (n extent) union(o extent) extent {
	return extent{max(n.Critical, o.Critical), max(n.Subjects, o.Subjects)}
}

// claim is what a server shares about one incident and one receiver. Other releases read its JSON.
type claim struct {
	Last record `json:"last"`
	// Sees is set if its status has the incident, and Explains if that is as a consequence.
	Sees     bool `json:"sees"`
	Explains bool `json:"explains"`
	// Unreported is set if it explains the incident by a cause that the receiver has not heard of.
	Unreported bool `json:"unreported,omitempty"`
	// Willing is set if it would send the next message. Tries counts its failures to do so.
	Willing bool `json:"willing"`
	Tries   int  `json:"tries"`
	Sending bool `json:"sending"`
	// Failing is the checksum of the parts that it sees. Recoveries are reported once the servers agree on them.
	Failing uint32 `json:"failing,omitempty"`
	// Level is that of the whole outage. It is empty if the incident is hidden there.
	Level control.Level `json:"level,omitempty"`
}
