package standby

import (
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/lineage"
)

// takenConfig is how this server's configuration differs from that of the primary that it replaced.
type takenConfig struct {
	control.ConfigChange
	former lineage.Role
}

// ConfigDiffers reports whether the last comparison found another configuration on the primary.
func (t *Tracker) ConfigDiffers() bool {
	own := t.own.Load()
	return own != nil && own.Config == control.MatchDiffers
}

// TakeOver is ChangeFrom, and keeps the result for TakeoverProblems.
func (t *Tracker) TakeOver(former lineage.Role) control.ConfigChange {
	c := t.ChangeFrom(former)
	t.taken.Store(&takenConfig{c, former})
	return c
}

// Reloaded compares the configuration again. With accepted, the operator prefers it to the former primary's.
func (t *Tracker) Reloaded(accepted bool) {
	if c := t.taken.Swap(nil); c != nil && c.Match == control.MatchDiffers && !accepted {
		t.TakeOver(c.former)
	}
	t.Refresh()
}

// reviewTakeover ends the warning once the former primary follows with the same configuration. Whichever of the
// two was outdated has then been updated.
func (t *Tracker) reviewTakeover() {
	c := t.taken.Load()
	if c == nil || c.Match != control.MatchDiffers {
		return
	}
	former := topicReport.ByServer(t.o.Fleet)[c.former.Primary]
	follows := former.Checkout != "" // a primary reports no checkout, and compares its configuration with itself
	if follows && former.Config == control.MatchSame && !former.Unreloaded {
		t.taken.CompareAndSwap(c, nil)
	}
}

// TakeoverProblems warns if a takeover has changed the configuration that governs the fleet.
func (t *Tracker) TakeoverProblems() []problem.Problem {
	c := t.taken.Load()
	if c == nil || c.Match != control.MatchDiffers || !t.o.Settings.Config().Fleet.Leads {
		return nil
	}
	text := "this server took over with a configuration that differs from that of " + c.former.Primary + " in " +
		strings.Join(c.Differing, ", ")
	if len(c.Revived) > 0 {
		text += ", and accepts what that server had revoked or never had: " + humanize.List(c.Revived, humanize.MaxListed)
	}
	workflow := t.o.Settings.Workflows().Config
	remedy := "if this geodns.yaml is older, " + workflow.Update("update it")
	if slices.Contains(c.Differing, "keys") {
		remedy = "first compare the key files, which a pull does not bring, and install the newer ones; " + remedy
	}
	return []problem.Problem{{Code: problem.TakeoverConfig, Text: text, Remedy: remedy, Command: workflow.Command()}}
}
