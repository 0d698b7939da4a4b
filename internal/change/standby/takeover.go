package standby

import (
	"strings"

	"geodns/internal/base/plain"
	"geodns/internal/dns/lineage"
	"geodns/internal/server/control"
)

// takenConfig is how this server's configuration differs from that of the primary that it replaced.
type takenConfig struct {
	control.ConfigChange
	former string
}

// ConfigDiffers reports whether the last comparison found another configuration on the primary.
func (t *Tracker) ConfigDiffers() bool {
	own := t.own.Load()
	return own != nil && own.Config == control.MatchDiffers
}

// TakeOver is ChangeFrom, and keeps the result for TakeoverProblems.
func (t *Tracker) TakeOver(former lineage.Role) control.ConfigChange {
	c := t.ChangeFrom(former)
	t.taken.Store(&takenConfig{c, former.Primary})
	return c
}

// Reloaded notes that the configuration file has been put in force.
func (t *Tracker) Reloaded() {
	t.taken.Store(nil)
	t.Refresh()
}

// TakeoverProblems warns if a takeover has changed the configuration that governs the fleet.
func (t *Tracker) TakeoverProblems() []plain.Problem {
	c := t.taken.Load()
	if c == nil || c.Match != control.MatchDiffers || !t.o.Settings.Config().Fleet.Leads {
		return nil
	}
	text := "this server took over with a configuration that differs from that of " + c.former + " in " + strings.Join(c.Differing, ", ")
	if len(c.Revived) > 0 {
		text += ", and accepts what that server had revoked or never had: " + plain.List(c.Revived, plain.MaxListed)
	}
	return []plain.Problem{{
		Code: control.CodeTakeoverConfig, Text: text,
		Remedy: "bring geodns.yaml up to date, if it is not, and run geodns reload",
	}}
}
