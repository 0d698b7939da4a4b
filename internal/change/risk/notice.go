package risk

import (
	"slices"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/server/control"
	"geodns/internal/steer/world"
)

// Notice is a problem as it is sent to the other members.
type Notice struct {
	plain.Problem
	// At is the Unix time of a risky change that all members serve, or else 0.
	At       int64 `json:"at,omitempty"`
	Rollback bool  `json:"rollback,omitempty"`
	Removed  bool  `json:"removed,omitempty"` // the change removed the zone
	// Accept continues the remedy with the command that ends the warning on the sender.
	Accept string `json:"accept,omitempty"`
}

// Shown returns the problem with its whole remedy.
func (n Notice) Shown() plain.Problem {
	n.Remedy += n.Accept
	return n.Problem
}

// OutlastsSender reports whether the notice still applies if its sender is lost.
func (n Notice) OutlastsSender() bool { return time.Since(time.Unix(n.At, 0)) < shownFor }

// notice adds the narrowest command that ends a warning, which depends on this server's current role.
func (j *Judge) notice(w *warning) Notice {
	n, where := Notice{Problem: w.Problem, Rollback: w.rollback, Removed: w.lasts(nil)}, ""
	if w.Code != control.CodeRiskyChange {
		return n
	}
	if !w.local {
		n.At = w.at.Unix()
	}
	if self := j.Settings.Start.Fleet.Self; self != "" {
		where = " on " + self // all members show the warning, but only this one can end it
	}
	command := "zone reload " + w.Zone + " --force" + where
	if w.rollback || j.Settings.Secondary(w.apex) || j.World.Load().Zones.Get(w.apex) == nil {
		command = "reload --force" + where + ", which also accepts all refused files"
	}
	n.Accept = "; if it is intended, run geodns " + command
	return n
}

// Adopt continues the warning of a lost primary. The evidence is lost too, so the zone's next edit or
// rollback counts as the repair.
func (j *Judge) Adopt(apex []byte, n Notice) {
	h := &harm{id: n.Text, rollback: n.Rollback, lasts: func(s *world.Served) bool { return (s == nil) == n.Removed }}
	if len(apex) > 0 {
		j.raise(&warning{Problem: n.Problem, harm: h, apex: apex, at: time.Unix(n.At, 0), adopted: true})
	}
}

func (j *Judge) endAdopted(apex []byte) {
	j.warnings.remove(func(w *warning) bool { return w.adopted && slices.Equal(w.apex, apex) })
}
