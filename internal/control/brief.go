package control

import (
	"cmp"
	"strings"
	"time"
)

// This file has what notifications need beyond the JSON of an incident. None of it leaves the server.

// Brief has an incident's words for a notification, which must be shorter than the status, and say each thing once.
type Brief struct {
	// Headline says what is broken. Impact says who is hit, and is empty if the headline has said that.
	Headline, Impact string
	// Reach goes before Impact. It says how many domains are hit if they are many, and where their traffic has moved.
	Reach string
	// Effect, if set, replaces Headline in the message about its cause.
	Effect string
	// Detail has the facts that can wait until after the next step.
	Detail string
	// OmitsDetail is set if the other words have all that the Detail of the status has.
	OmitsDetail bool
	// Next is the next step, or nil.
	Next *Advice
	// RestatesCause is set if the message about its cause says all that matters about it.
	RestatesCause bool
	// NamesAllParts is set if these words leave out no failed name or node of the outage.
	NamesAllParts bool
}

// Summarise returns the incident's Brief, with the words of the status where it has none.
func (x *Incident) Summarise() Brief {
	b := x.Brief
	if b.Headline == "" {
		b.Headline = x.Headline
		b.Impact = x.Answer(UsersQuestion).WithQuestion()
	}
	if !b.OmitsDetail {
		b.Detail = cmp.Or(b.Detail, x.Detail)
	}
	b.Next = cmp.Or(b.Next, x.Next)
	return b
}

// WithQuestion returns the question and its whole answer, or "" if a is nil.
func (a *Advice) WithQuestion() string {
	if a == nil {
		return ""
	}
	return strings.TrimSpace(a.Question + " " + a.Short + " " + a.Long)
}

// Outcome is what has become of a node or name that no longer counts as failed.
type Outcome int

const (
	OutcomeUnknown Outcome = iota
	OutcomeRecovered
	OutcomeDrained
	OutcomeRemoved
	OutcomeSwitched // a failover has moved to another choice
)

// Aftermath is the state of names and nodes once an outage has improved or ended.
type Aftermath struct {
	// Outcomes has those of the parts that were asked for.
	Outcomes map[string]Outcome
	// Switches says which of those parts have switched, and where to.
	Switches string
	// WayBack names the failovers that stay at a standby until a person moves them, with the commands. It is nil if there is none.
	WayBack *Advice
}

// AftermathQuery asks about parts of Incident.Failed that had still failed at a time.
type AftermathQuery struct {
	Parts    []string
	FailedAt time.Time
}

// NodePart returns the entry in Incident.Failed for a node. It includes an address, because zones can share a label.
func NodePart(name, address string) string {
	if name == address {
		return name
	}
	return name + " (" + address + ")"
}

// AddressOfPart returns the address in the result of NodePart. For any other part, it returns no node's address.
func AddressOfPart(part string) string {
	return strings.TrimSuffix(part[strings.LastIndexByte(part, '(')+1:], ")")
}
