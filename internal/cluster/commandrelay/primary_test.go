package commandrelay

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/cluster/role"
	"geodns/internal/config"
)

// inPhase is the settings of a server with fleet.relay-commands.
type inPhase role.Phase

func (inPhase) Config() *config.Config {
	return &config.Config{Fleet: config.Fleet{RelayCommands: true}}
}
func (p inPhase) Role() role.State { return role.State{Phase: role.Phase(p)} }

func TestEveryLeadingPhaseTakesCommands(t *testing.T) {
	for phase, want := range map[role.Phase]bool{
		role.Following: false, role.CatchingUp: false, role.Gathering: false,
		role.Starting: true, role.Writing: true, role.HandingOver: true,
	} {
		if err := New(Options{Settings: inPhase(phase)}).refusal(message{}); (err == nil) != want {
			t.Errorf("%s: the refusal is %v, want the command accepted: %t", phase, err, want)
		}
	}
}

// A forced reload would end warnings without loading any file.
func TestOnlyAWritingPrimaryReloads(t *testing.T) {
	err := New(Options{Settings: inPhase(role.Starting)}).reloadObstacle("ns2", "")
	if err == nil || !strings.Contains(err.Error(), "try again") {
		t.Errorf("got %v, want a refusal that says to try again", err)
	}
}

// Regression: an upgrade lost a drain that was acknowledged after the last save.
func TestDetachedRelayTakesNoCommand(t *testing.T) {
	r := New(Options{Settings: inPhase(role.Writing)})
	r.Detach(t.Context())
	if got := r.carryOut(t.Context(), "ns2", message{}); got.Kind != kindRefused || !strings.Contains(got.Why, "try again") {
		t.Errorf("got %+v, want a refusal that says to try again", got)
	}
	r.Reattach()
	if err := r.refusal(message{}); err != nil {
		t.Errorf("after a failed upgrade: got %v, want no refusal", err)
	}
}

func TestTicketAdmitsOneCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(Options{})
		check := func(what string, x exchange, number uint64, want bool) {
			t.Helper()
			if got := r.redeem(x, number); got != want {
				t.Errorf("%s: admitted is %t, want %t", what, got, want)
			}
		}
		x := exchange{"ns2", 1}
		check("no ticket", x, 0, false)
		number := r.issue(x)
		check("another server", exchange{"ns3", 1}, number, false)
		check("the command", x, number, true)
		r.issue(x)
		check("a replay of both messages", x, number, false)

		late := exchange{"ns2", 2}
		lateNumber := r.issue(late)
		time.Sleep(patience + time.Second)
		check("a delayed command", late, lateNumber, false)
		r.issue(x)
		check("a later replay of both messages", x, number, false)
	})
}
