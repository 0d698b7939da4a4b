package control

// Standing is the word for a node or a probe target in the first table of docs/health.md.
type Standing string

// Values of Standing.
const (
	StandingUp         Standing = "up"
	StandingUnknown    Standing = "unknown"
	StandingJoining    Standing = "joining"
	StandingDown       Standing = "down"
	StandingFlaky      Standing = "flaky"
	StandingRecovering Standing = "recovering"
	StandingReturning  Standing = "returning"
	StandingBusy       Standing = "busy"
	StandingDrained    Standing = "drained"
)

// NameState is the word for a steered RRset.
type NameState string

// Values of NameState.
const (
	NameWhole   NameState = "whole"        // all expected records are up and steady
	NameReduced NameState = "reduced"      // some are not, but all clients get live ones
	NameBusy    NameState = "busy"         // clients are spread over all nodes that still serve
	NameDead    NameState = "nothing-live" // some or all clients get no live record
	NameBroken  NameState = "broken"       // the same, although other names work on the same nodes
)
