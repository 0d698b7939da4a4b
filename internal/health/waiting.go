package health

import (
	"slices"
	"strings"
	"time"
)

// relaySlack is how much the primary's end of a relayed drain may differ, because of the delay and the clocks.
const relaySlack = 30 * time.Second

// Wait is the state of a drain that a member has set without its primary. It is zero for all other drains.
type Wait struct {
	// Since is when the command was given.
	Since time.Time `json:"since"`
	// Sent is true once a primary may have the drain.
	Sent bool `json:"sent,omitempty"`
	// Term is that of the primary that has accepted the drain, or 0.
	Term uint64 `json:"term,omitempty"`
}

// Waits reports whether this server keeps the drain only until it comes back from the primary.
func (d *Drain) Waits() bool { return !d.Wait.Since.IsZero() }

// StandsFor reports whether the primary's drain d does all that the waiting drain own does from now on.
func (d *Drain) StandsFor(own *Drain, now time.Time) bool {
	startsInTime := d.Active(now) || !d.From.After(own.From)
	needed := *own
	if !needed.Until.IsZero() {
		needed.Until = needed.Until.Add(-relaySlack)
	}
	return d.Name == own.Name && d.Owner == own.Owner && startsInTime && d.lastsAsLong(&needed)
}

// Cancellation is an undrain of one of the primary's drains, which a member has carried out without the primary.
type Cancellation struct {
	// Drain is what the member saw.
	Drain Drain
	// Zone is the command's --zone, or "".
	Zone string
	// Since is when the command was given, and Heard is when the member had last heard the primary.
	Since, Heard time.Time
}

// Hides reports whether d, which is the primary's drain or a zone's copy of it, is the cancelled one.
// A drain that was extended or repeated with another reason is not.
func (c *Cancellation) Hides(d *Drain) bool {
	seen := &c.Drain
	if !c.hasScopeOf(d) || strings.TrimSpace(seen.Reason) != strings.TrimSpace(d.Reason) {
		return false
	}
	if seen.Wait.Sent { // the primary has chosen the times
		return seen.Until.Sub(d.Until).Abs() <= relaySlack
	}
	return c.hasPeriodOf(d)
}

// Includes is like Hides, but also accepts an older drain within the period of the cancelled one. Zones omit such a drain.
func (c *Cancellation) Includes(d *Drain) bool {
	within := !d.From.Before(c.Drain.From) && c.Drain.lastsAsLong(d) && !c.hasPeriodOf(d)
	return c.Hides(d) || (c.hasScopeOf(d) && within && d.From.Before(c.Heard))
}

func (c *Cancellation) hasScopeOf(d *Drain) bool {
	seen := &c.Drain
	sameZone := seen.Zone == "" || d.Zone == "" || strings.EqualFold(seen.Zone, d.Zone)
	return sameZone && seen.Name == d.Name && seen.Owner == d.Owner && seen.Token == d.Token
}

// hasPeriodOf allows for the whole seconds of a zone's copy.
func (c *Cancellation) hasPeriodOf(d *Drain) bool {
	return c.Drain.From.Sub(d.From).Abs() < time.Second && c.Drain.Until.Sub(d.Until).Abs() < time.Second
}

// Cancellations is an immutable list, in the order of the commands.
type Cancellations []Cancellation

// Filter returns the drains that are not hidden.
func (l Cancellations) Filter(list Drains) Drains {
	if len(l) == 0 {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), func(d Drain) bool {
		return slices.ContainsFunc(l, func(c Cancellation) bool { return c.Hides(&d) })
	})
}
