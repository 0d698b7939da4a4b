package api

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"

	"geodns/internal/config"
	"geodns/internal/control"
)

// Backend carries out commands. Package admin implements it.
type Backend interface {
	control.Commands
	// Label returns the label of a site that is given by its display name, and other names unchanged.
	Label(zone, name string) (string, error)
	// DrainPrimary and FailbackPrimary return the server that should get a command instead of this one, and
	// OwnPrimary the one that this server has its zones from. Each returns "" if that is this server.
	DrainPrimary(zone, name string) string
	FailbackPrimary(zone, name string) string
	OwnPrimary() string
	// Term returns the term of fleet.servers and its primary, or 0 if there is none.
	Term() (uint64, string)
}

// NoPrimary is a Backend's result while the servers in fleet.servers have no primary.
const NoPrimary = "(none)"

// grant limits the commands of one request to what its token may do.
type grant struct {
	Backend
	token *config.Token
	log   *slog.Logger
}

// forbid logs and returns a refusal. The text continues a sentence about the token.
func (g *grant) forbid(format string, args ...any) *control.Refusal {
	return g.logged(&control.Refusal{Status: http.StatusForbidden, Text: "token " + g.token.Name + " " + fmt.Sprintf(format, args...)})
}

func (g *grant) logged(r *control.Refusal) *control.Refusal {
	g.log.Warn("remote command refused", "event", "api-forbidden", "why", r.Text)
	return r
}

// place returns the label of a site or node that the token may drain on this server.
func (g *grant) place(zone, name string) (string, error) {
	label, err := g.Label(zone, name)
	if !g.token.MayDrain(label) { // before err, which names other sites
		return "", g.forbid(`may not drain %.64q; its "drain" lists %s`, name, strings.Join(g.token.Drain, ", "))
	}
	if err != nil {
		return "", err
	}
	return label, secondary(g.DrainPrimary(zone, label))
}

// secondary returns the refusal of a secondary, or nil if primary is empty. A command there would reach no
// other server.
func secondary(primary string) error {
	switch primary {
	case "":
		return nil
	case NoPrimary:
		const text = "the primary is changing, or none is named yet; try again, or see geodns status"
		return &control.Refusal{Status: http.StatusConflict, Text: text}
	}
	text := "this server is a secondary; send the command to the primary, " + primary
	return &control.Refusal{Status: http.StatusConflict, Primary: primary, Text: text}
}

const mayNotForce = `may not use --force; that needs "force: true"`

func (g *grant) Drain(o control.DrainRequest) (r control.DrainResult, err error) {
	if o.Force && !g.token.Force {
		return r, g.forbid(mayNotForce)
	}
	// A duration that rounds to zero would mean no end.
	if most := g.token.DrainFor; most > 0 && (o.Seconds < 1e-6 || o.Seconds > most.Seconds()) {
		return r, g.forbid(`may drain for at most %s; use --for (or "seconds") with that or less`, most)
	}
	if o.Name, err = g.place(o.Zone, o.Name); err != nil {
		return r, err
	}
	o.Token = g.token.Name
	return g.Backend.Drain(o)
}

func (g *grant) Undrain(o control.UndrainRequest) (r control.DrainResult, err error) {
	if o.Name, err = g.place(o.Zone, o.Name); err != nil {
		return r, err
	}
	o.Token, o.OwnOnly = g.token.Name, !g.token.Force
	r, err = g.Backend.Undrain(o)
	g.restrictRemaining(r.Remaining)
	if refusal, ok := errors.AsType[*control.Refusal](err); ok {
		g.restrictRemaining(refusal.Remaining)
		if refusal.Status != http.StatusBadRequest {
			g.logged(refusal)
		}
	}
	return r, err
}

// restrictRemaining marks the drains that the token may not cancel, and hides what only the status would show it.
func (g *grant) restrictRemaining(list []control.RemainingDrain) {
	for i := range list {
		d := &list[i]
		mayDrain := g.token.MayDrain(d.Name)
		mayCancel := g.token.Force || d.Token == g.token.Name
		d.Forbidden = !mayDrain || !mayCancel
		if !mayDrain && !g.token.Status {
			d.Reason = ""
			d.Token = ""
		}
	}
}

func (g *grant) SwitchOff(zone, name string) (r control.SwitchOff, err error) {
	if name, err = g.place(zone, name); err != nil {
		return r, err
	}
	return g.Backend.SwitchOff(zone, name)
}

func (g *grant) Failback(o control.FailbackRequest) (r control.FailbackResult, err error) {
	if o.Force && !g.token.Force {
		return r, g.forbid(mayNotForce)
	}
	if err := secondary(g.FailbackPrimary(o.Zone, o.Name)); err != nil {
		return r, err
	}
	// The reason travels with the decision to the store, the status and other servers.
	o.Reason = strings.TrimSuffix("token "+g.token.Name+": "+o.Reason, ": ")
	return g.Backend.Failback(o)
}
