package control

import (
	"strings"
	"time"
)

// Match is the result of comparing a member with the primary.
type Match string

// Values of Match.
const (
	MatchSame    Match = "same"
	MatchDiffers Match = "differs"
	MatchUnknown Match = "unknown"
)

// Standby is what a member reports about its configuration and checkout. Different releases exchange it as JSON.
type Standby struct {
	// Config compares the configuration in force with the primary's last one. Differing lists the top-level keys.
	Config    Match    `json:"config"`
	Differing []string `json:"config-differs,omitempty"`
	// Unreloaded is true if the file on disk has other settings than those in force, or errors.
	Unreloaded bool `json:"config-unreloaded"`
	// Checkout compares the zone files with those that the primary loaded. It is empty for the primary.
	Checkout Match  `json:"checkout"`
	Commit   string `json:"commit,omitempty"`
	// RefusesFiles is true if the server is the primary, and does not serve all files of its checkout.
	RefusesFiles bool `json:"refuses-files,omitempty"`
	// DriftSeconds is how long any of these has differed.
	DriftSeconds int64 `json:"drift-seconds"`
	// PullFailure is the beginning of the error of geodns pull, which has failed since PullSince.
	PullFailure string    `json:"pull-failure,omitempty"`
	PullSince   time.Time `json:"pull-failing-since,omitzero"`
	// PullOverdue is true if the failure is that the timer has stopped pulling. PullSince is then the time of the last pull.
	PullOverdue bool `json:"pull-overdue,omitempty"`
}

// Drift lists how the member differs from the primary, or from its own file.
func (s *Standby) Drift() (list []string) {
	if s.Config == MatchDiffers {
		list = append(list, "its configuration differs in "+strings.Join(s.Differing, ", "))
	}
	if s.Unreloaded {
		list = append(list, "its configuration file was changed but not reloaded")
	}
	if s.Checkout == MatchDiffers {
		list = append(list, "its zone files differ")
	}
	return list
}

// Values of RoleServer.Ready.
const (
	ReadyYes     = "yes"
	ReadyNo      = "no"
	ReadyUnknown = "unknown"
	ReadyPrimary = "primary"
)

// ConfigChange says how the configuration of a promoted server differs from the former primary's last one.
type ConfigChange struct {
	Match     Match    `json:"match"`
	Differing []string `json:"differs,omitempty"`
	// Revived names the tokens and TSIG keys that the former primary did not accept, unless it had too many to report.
	Revived    []string `json:"revived,omitempty"`
	Unreloaded bool     `json:"unreloaded"`
}
