package overview

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/failoversync"
)

const (
	waitingApp = "app A 10.0.1.1\napp A 10.0.2.1\n" +
		`app._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=web; failback=manual"` + "\n"
	londonShop = "shop A 10.0.1.1\n" + `shop._steer TXT "v=steer2; policy=all; check=web"` + "\n"
)

// withoutPrimaryOfPair returns an edit after which this server is ns2, and its primary ns1 is stopped or silent.
// The edit before must give the failovers their states.
func withoutPrimaryOfPair(before func(*Input), stopped bool) func(*Input) {
	return func(in *Input) {
		before(in)
		silencePrimary(in)
		in.Status.Role.Servers = in.Status.Role.Servers[:2]
		in.Status.Fleet.Heard, in.Status.Fleet.Servers = 1, in.Status.Fleet.Servers[:2]
		in.PrimaryOf = func(wire.Domain) string { return "ns1" }
		in.Copies = func() []*control.TransferStatus {
			return []*control.TransferStatus{{Zone: "example.", Primary: "10.0.1.53:53", Lost: true}}
		}
		if stopped {
			stopping(func(in *Input) { in.Status.Problems[0].Code = problem.PrimaryLost }, "ns1")(in)
		}
		b := in.Snapshot.Zones.Get([]byte(simApex)).Steering
		b.Copy, b.Link = true, failoversync.Lost
		for _, r := range where(b.Rules(), (*steer.Rule).FailsOver) {
			state := b.States.At(r.Number)
			state.Follows, state.Link = true, failoversync.Lost
		}
		for i := range in.Status.Nodes.Drains {
			in.Status.Nodes.Drains[i].Primary, in.Status.Nodes.Drains[i].Zone = true, "example."
		}
	}
}

// Regression: the only command was that of the name with failover=manual.
func TestLostSiteGivesEverySwitch(t *testing.T) {
	for _, stopped := range []bool{false, true} {
		edit := withoutPrimaryOfPair(atFirstStep(false), stopped)
		o := scene{records: manualDatabase + waitingApp, down: "10.0.1.", after: time.Minute, edit: edit}.overview(t)
		expectFirstMessage(t, o, ":\ngeodns failback db.example --to nyc\ngeodns failback app.example --to nyc\n")
	}
}

// Regression: a name without another node hid the command of a failover that could switch.
func TestSwitchComesBeforeRepair(t *testing.T) {
	edit := withoutPrimaryOfPair(atFirstStep(false), true)
	o := scene{records: londonShop + waitingApp, down: "10.0.1.", after: time.Minute, edit: edit}.overview(t)
	if got := fmt.Sprint(control.Outages(o.Incidents)[0].Next); !strings.Contains(got, "geodns failback app.example") {
		t.Errorf("the next step is %s, want the switch of app.example", got)
	}
}

// Regression: the advice was to wait until there is a primary.
func TestUndrainSaysHowToGetAPrimary(t *testing.T) {
	for stopped, want := range map[bool]string{
		true:  "The primary ns1 was stopped. Start ns1, or run geodns promote on ns2. ",
		false: "The primary ns1 is silent. Start ns1, or check from outside that it is down, and run geodns promote on ns2. ",
	} {
		edit := withoutPrimaryOfPair(atFirstStep(false), stopped)
		o := scene{drained: "lon", down: "10.0.2.", after: time.Minute, edit: edit}.overview(t)
		want += "Then run this on the primary: [geodns undrain lon"
		if got := fmt.Sprint(o.Incidents); !strings.Contains(got, want) {
			t.Errorf("the incidents are %s, want %q", got, want)
		}
	}
}

// Regression: the way back was a command for the secondary, which refuses it once the primary is back.
func TestWayBackIsForThePrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edit := withoutPrimaryOfPair(switchedToNewYork, false)
		in := scene{records: manualDatabase + waitingApp, after: time.Hour, edit: edit}.input(t)
		in.Status.Role.RelayCommands = true // which gives the commands for this server --local
		b := FindAftermath(in, control.AftermathQuery{}).WayBack
		if want := "app.example and db.example are still at New York."; b.Short != want {
			t.Errorf("the way back begins with %q, want %q", b.Short, want)
		}
		const want = "on the primary, once there is one again: geodns failback app.example --to lon geodns failback db.example --to lon"
		if got := sentences(b.Long, sentences(b.Commands...)); !strings.HasSuffix(got, want) {
			t.Errorf("the way back is %q, want it to end with %q", got, want)
		}
	})
}

// Regression: the status said "Revert" twice.
func TestHeldZoneSaysRevertOnce(t *testing.T) {
	const confirm = "geodns zone reload example. --force"
	o := scene{edit: func(in *Input) {
		in.Status.Workflows.Zones = problem.Pulled
		in.Status.Broken = []control.Zone{{
			Name: "example.", State: control.StateKept, Confirm: confirm,
			Findings: []control.Finding{{At: "example.zone:1:1", Message: "this change is risky", Remedy: "accept it with " + confirm}},
		}}
	}}.overview(t)
	a := o.Incidents[0].Answer(control.TodoQuestion)
	if got := a.WithQuestion(); strings.Count(got, "Revert") != 1 || len(a.Commands) != 1 {
		t.Errorf("the advice is %q with the commands %q, want one Revert and one command", got, a.Commands)
	}
}

// Regression: the error followed a full stop in lower case.
func TestErrorOfSecondaryIsASentence(t *testing.T) {
	o := scene{after: time.Hour, edit: func(in *Input) {
		in.Peers.Peers = []control.Peer{{Address: "10.0.2.53:53", Silent: onset(), Error: "no answer from 10.0.2.53:53"}}
	}}.overview(t)
	expectFirstMessage(t, o, "UTC. No answer from 10.0.2.53:53.")
}
