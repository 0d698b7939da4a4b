package control

import "time"

// Values of FailoverState.By on a secondary.
const (
	// ByPrimary means that the server follows the decision that its primary published.
	ByPrimary = "primary"
	// ByCutOff marks a failback issued on a secondary that could not reach its primary. The primary
	// has not adopted the decision yet.
	ByCutOff = "cut-off"
)

// FailoverState describes a failover's active step (one entry of order=).
type FailoverState struct {
	Name  string `json:"name"`
	Zone  string `json:"zone"`
	Types string `json:"types"` // record types, such as "A,AAAA"
	// Step is the active step, or empty if not known yet. First is set if it is the first entry
	// of order=.
	Step  string    `json:"step"`
	First bool      `json:"first"`
	Since time.Time `json:"since"`
	// By is "command", "force", ByPrimary, ByCutOff, or empty if a health change caused the switch.
	// Reason is the operator's note or the cause of the switch. Server is the server that made the
	// decision, or empty for this one.
	By     string `json:"by"`
	Reason string `json:"reason"`
	Server string `json:"server"`
	// Why is the reason the step was chosen. Next describes what would cause a switch.
	Why  string `json:"why"`
	Next string `json:"next"`
	// Commands counts operator commands, and Turns counts automatic switches since the last
	// command. The higher counts win when name servers disagree.
	Commands    uint64 `json:"commands"`
	Turns       uint64 `json:"turns"`
	PrimaryLost bool   `json:"primary-lost"`
	// Manual is set if the policy has failover=manual.
	Manual bool `json:"manual,omitempty"`
	// Held is set if the step stays active although it is not up.
	Held bool `json:"held"`
	// Back is when a preferred step will take over if health stays the same, or zero for never.
	Back time.Time `json:"back"`
	// Role is set if the check has role=writable. Writers lists the writable steps. Alarm is when
	// the failover stopped having exactly one writer; it is zero if there is one writer or the
	// roles are not known yet.
	Role    bool      `json:"role"`
	Writers []string  `json:"writers"`
	Alarm   time.Time `json:"alarm"`
	// StandIns lists the record types that another step answers. Only the status has it.
	StandIns []StandIn `json:"stand-ins,omitempty"`
}

// StandIn is a step that answers one record type in place of the active step.
type StandIn struct {
	Type string `json:"type"`
	Step string `json:"step"`
}

// Alarmed reports whether there is no writer or more than one.
func (s *FailoverState) Alarmed() bool { return !s.Alarm.IsZero() }

// FailbackRequest is the body of POST /v1/failback.
type FailbackRequest struct {
	Name   string `json:"name"`
	Zone   string `json:"zone"`
	To     string `json:"to"` // defaults to the first step that is up
	Reason string `json:"reason"`
	Force  bool   `json:"force"`
	DryRun bool   `json:"dry-run"`
}

// FailbackResult is the result of a failback or its dry run.
type FailbackResult struct {
	Failovers []Failback `json:"failovers"`
	// Refused is set if any failover refused the command, in which case nothing changed.
	Refused  bool   `json:"refused"`
	DryRun   bool   `json:"dry-run"`
	Unstored string `json:"unstored"` // why the change could not be stored, or empty
	// Withheld says which other name servers the command may not reach, and why.
	Withheld []string `json:"withheld,omitempty"`
}

// Failback is the effect of a command on one failover.
type Failback struct {
	// Policy is the zone's failback= value: auto, manual or a duration.
	Policy  string         `json:"failback"`
	Before  FailoverState  `json:"before"`
	After   FailoverState  `json:"after"`
	Answers []AnswerChange `json:"answers"`
	// Refused is the reason for a refusal, if any. Forcible is set if force would override it.
	Refused  string `json:"refused"`
	Forcible bool   `json:"forcible"`
	Same     bool   `json:"same"` // the step was already active
	// Skipped says, for each preferred step, why a command without a step did not choose it, and what to do.
	Skipped []string `json:"skipped,omitempty"`
	// Command moves the clients that a drain leaves in place because of failover=manual. It is empty if no other step is up.
	Command string `json:"command,omitempty"`
	// Members is the length of fleet.servers, if the zone comes from one of them.
	Members int `json:"members,omitempty"`
}

// AnswerChange is the change in the answers for one record type.
type AnswerChange struct {
	Type   string    `json:"type"`
	Before AnswerSet `json:"before"`
	After  AnswerSet `json:"after"`
}

// AnswerSet is the set of addresses that answers are chosen from.
type AnswerSet struct {
	Stage     string   `json:"stage"` // see Name.Stage
	Addresses []string `json:"addresses"`
	// StandIn is the step that the addresses belong to, unless that is the active one.
	StandIn string `json:"stand-in,omitempty"`
}
