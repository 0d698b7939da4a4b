package control

import (
	"fmt"
	"strings"
	"time"
)

// DelegationPatience is how long a fault of a delegation is only a notice. People enter records one at a time, and a
// change takes a while to reach all of the parent's servers.
const DelegationPatience = 5 * time.Minute

// Delegations counts the watched zones by what their parents say. The faults are among the status's problems.
type Delegations struct {
	Delegated   int `json:"delegated"` // to us, without a known fault
	Faulty      int `json:"faulty"`
	Undelegated int `json:"undelegated"` // never seen to be delegated to us
	Unknown     int `json:"unknown"`
	// Why explains one of the unknown zones.
	Why string `json:"why,omitempty"`
	// Advice says what to enter at the parent of an undelegated zone.
	Advice string `json:"advice,omitempty"`
}

// Summary returns the counts as one line.
func (d *Delegations) Summary() string {
	var parts []string
	addCount := func(zones int, state string) {
		if zones > 0 {
			parts = append(parts, fmt.Sprint(zones, " ", state))
		}
	}
	addCount(d.Delegated, "delegated to geodns")
	addCount(d.Faulty, "with faults")
	addCount(d.Undelegated, "not delegated yet")
	addCount(d.Unknown, "unknown ("+d.Why+")")
	return strings.Join(parts, ", ")
}
