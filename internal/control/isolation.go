package control

import (
	"fmt"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
)

// Isolation describes whether this server has lost network connectivity.
type Isolation struct {
	Isolated bool `json:"isolated"`
	// Since is when isolation was detected, and Until is when deferred health changes take effect.
	// Both are zero if the server is not isolated.
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
	Held  int       `json:"held"` // number of targets that would otherwise be marked down
	// Site is the server's own site, if configured.
	Site    string   `json:"site"`
	Anchors []Anchor `json:"anchors"`
}

// Anchor is a remote host used as a connectivity check, with the result of its last probe.
type Anchor struct {
	Anchor  string    `json:"anchor"` // as configured
	OK      bool      `json:"ok"`
	Reason  string    `json:"reason"`
	Seconds float64   `json:"seconds"`
	At      time.Time `json:"at"` // end of the last probe, or zero if none
}

// Answering returns the number of connectivity checks that pass.
func (i *Isolation) Answering() (n int) {
	for k := range i.Anchors {
		if i.Anchors[k].OK {
			n++
		}
	}
	return n
}

// Problem describes the isolation.
func (i *Isolation) Problem() problem.Problem {
	outside := "any node"
	if i.Site != "" {
		outside = "any node outside " + i.Site
	}
	held := fmt.Sprintf("health changes for %s are deferred until", humanize.Count(i.Held, "target"))
	if i.Held == 0 {
		held = "deferral of health changes ended at"
		if time.Now().Before(i.Until) {
			held = "health changes are deferred until"
		}
	}
	text := fmt.Sprintf("isolated since %s: no response from the connectivity checks (%s) or from %s; %s %s",
		i.Since.UTC().Format(time.RFC3339), humanize.Count(len(i.Anchors), "anchor"), outside, held, i.Until.UTC().Format(time.RFC3339))
	return problem.Problem{Code: problem.Isolated, Text: text, Remedy: "check this server's network"}
}
