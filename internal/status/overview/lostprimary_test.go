package overview

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
)

// Regression: a secondary sent the operator to the primary without saying that it was the silent server.
func TestAdviceWithoutPrimary(t *testing.T) {
	ns2 := func(problems ...control.FleetProblem) *control.Fleet {
		return &control.Fleet{Servers: []control.FleetServer{{Name: "ns2", Address: "10.0.2.53:7946", Problems: problems}}}
	}
	const here = "geodns drain lon --for 6h --reason repair --socket /run/here.sock"
	for _, c := range []struct {
		sc     scene
		fleet  *control.Fleet
		status control.TransferStatus
		want   []string
	}{
		{sc: scene{down: "10.0.1."}, fleet: ns2(), want: []string{"drain it on the primary:"}},
		{sc: scene{down: "10.0.1."}, fleet: ns2(control.FleetSilent), want: []string{"because the primary ns2 is silent:", here}},
		{sc: scene{down: "10.0.1."}, status: control.TransferStatus{Lost: true}, want: []string{"the primary is unreachable", here}},
		{sc: scene{down: "10.0.1."}, status: control.TransferStatus{Error: "no response"}, want: []string{"the primary is unreachable", here}},
		{sc: scene{drained: "lon"}, fleet: ns2(control.FleetSilent), want: []string{"once it is back (the primary ns2 is silent)"}},
		{sc: scene{drained: "lon", down: "10.0.2."}, status: control.TransferStatus{Lost: true}, want: []string{"not down. Run this on the primary once it is back"}},
	} {
		c.status.Zone, c.status.Primary, c.sc.after = "example.", "10.0.2.53:53", time.Hour
		c.sc.edit = func(in *Input) {
			in.Snapshot.Zones.Get([]byte("\x07example\x00")).Steering.Copy, in.CLI.Socket, in.Status.Fleet = true, "/run/here.sock", c.fleet
			in.Copies = func() []*control.TransferStatus { return []*control.TransferStatus{&c.status} }
			for i := range in.Status.Nodes.Drains {
				in.Status.Nodes.Drains[i].Primary, in.Status.Nodes.Drains[i].Zone = true, "example."
			}
		}
		got := fmt.Sprint(c.sc.overview(t).Incidents)
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("no %q in %s", want, got)
			}
		}
	}
}

// Regression: the advice was to drain on each server, and those drains outlived the new primary's undrain.
func TestPromoteBeforeDrain(t *testing.T) {
	alone := fmt.Sprint(scene{down: "10.0.1.", after: time.Hour, edit: func(in *Input) {
		in.Snapshot.Zones.Get([]byte("\x07example\x00")).Steering.Copy = true
		in.Status.Role, in.PrimaryOf = roleOf("ns3", "ns1", "kkK"), func(wire.Domain) string { return "ns1" }
	}}.overview(t).Incidents[0])
	if !strings.Contains(alone, "at another site before you drain") || strings.Contains(alone, "geodns promote") {
		t.Errorf("a server that hears no other advises a takeover without a warning: %s", alone)
	}
	for self, socket := range map[string]string{"ns2": " --socket /run/here.sock", "ns3": ""} {
		got := fmt.Sprint(scene{down: "10.0.1.", after: time.Hour, edit: func(in *Input) {
			in.Snapshot.Zones.Get([]byte("\x07example\x00")).Steering.Copy, in.CLI.Socket = true, "/run/here.sock"
			in.Status.Role, in.PrimaryOf = roleOf(self, "ns1", "kKK"), func(wire.Domain) string { return "ns1" }
			in.Copies = func() []*control.TransferStatus { return []*control.TransferStatus{{Zone: "example.", Lost: true}} }
		}}.overview(t).Incidents[0])
		want := "The primary ns1 is silent. Unless the primary will be back in minutes, first promote ns2. Run both commands on ns2: " +
			"[geodns promote" + socket + " geodns drain lon --for 6h --reason repair" + socket + "]"
		if !strings.Contains(got, want) || strings.Contains(got, "each other") {
			t.Errorf("%s: no %q in %s", self, want, got)
		}
	}
}

// Regression: with fleet.relay-commands, the commands for this server went to the primary.
func TestCommandsForHereStayHere(t *testing.T) {
	for _, c := range []struct {
		sc   scene
		self string
		copy bool
		want string
	}{
		{scene{down: "10.0.1."}, "ns2", true, "geodns drain lon --for 6h --reason repair --local"},
		{scene{down: "10.0.1."}, "ns1", true, "geodns drain lon --for 6h --reason repair --local"},
		{scene{drained: "lon", down: "10.0.2."}, "ns2", false, "Run this: [geodns undrain lon --local]"},
		{scene{drained: "lon", down: "10.0.2."}, "ns1", false, "Run this: [geodns undrain lon]"},
		{scene{}, "ns2", true, "geodns dnssec status example. --local"},
	} {
		c.sc.after = time.Hour
		c.sc.edit = func(in *Input) {
			in.Snapshot.Zones.Get([]byte("\x07example\x00")).Steering.Copy = c.copy
			in.Copies = func() []*control.TransferStatus { return []*control.TransferStatus{{Zone: "example.", Lost: true}} }
			in.Status.DNSSEC = &control.SigningSummary{Bogus: []string{"example."}}
			in.Status.Role = roleOf(c.self, "ns1", "KKK")
			in.Status.Role.RelayCommands = true
		}
		if got := fmt.Sprint(c.sc.overview(t).Incidents); !strings.Contains(got, c.want) {
			t.Errorf("%s: no %q in %s", c.self, c.want, got)
		}
	}
}

// Regression: a primary that had started while it was cut off advised draining a healthy site.
func TestPrimaryThatStartedAloneDoubts(t *testing.T) {
	for heard, cutOff := range map[string]bool{"kkK": true, "KkK": false} {
		got := fmt.Sprint(scene{down: "10.0.1.", after: time.Hour, edit: func(in *Input) {
			in.Status.Role = roleOf("ns3", "ns3", heard)
		}}.overview(t).Incidents[0])
		if strings.Contains(got, "geodns drain lon") == cutOff || strings.Contains(got, "As seen from here") != cutOff {
			t.Errorf("with the servers %s, the incident is %s; want doubt in place of a drain command: %v", heard, got, cutOff)
		}
	}
}

// silencePrimary is an edit after which this server is ns2, and hears ns3 but not the primary ns1.
func silencePrimary(in *Input) {
	in.Server = "ns2"
	in.Status.Role = roleOf("ns2", "ns1", "kKK")
	in.Status.Fleet = &control.Fleet{Heard: 2, Servers: []control.FleetServer{
		{Name: "ns1", Site: "lon", Address: "10.0.1.53:7946", LastHeard: onset(), Problems: []control.FleetProblem{control.FleetSilent}},
		{Name: "ns2", Site: "nyc", Self: true, Heard: true},
		{Name: "ns3", Site: "tyo", Heard: true},
	}}
	in.Status.Problems = []problem.Problem{{Code: problem.PrimarySilent, Text: "text", Remedy: "remedy"}}
}

// Regression: the words about the primary replaced the reason for its silence.
func TestMessageAboutSilentPrimaryNamesWrongKey(t *testing.T) {
	o := scene{after: time.Hour, edit: func(in *Input) {
		silencePrimary(in)
		in.Status.Problems = append(in.Status.Problems, problem.Problem{Code: problem.FleetWrongKey, Peer: "10.0.1.53:7946"})
	}}.overview(t)
	expectFirstMessage(t, o, "ns1 is silent", "The fleet keys differ.")
}

// Regression: no message about a lost primary said when the zones expire.
func TestLastingLossOfPrimaryNamesExpiry(t *testing.T) {
	for after, want := range map[time.Duration]bool{time.Minute: false, 48 * time.Hour: true} {
		o := scene{after: after, edit: func(in *Input) {
			silencePrimary(in)
			in.Snapshot.Zones.Get([]byte(simApex)).Steering.Copy = true
			in.Status.Problems = append(in.Status.Problems, problem.Problem{Code: problem.PrimaryLost, Text: "lost"})
			in.Copies = func() []*control.TransferStatus {
				return []*control.TransferStatus{{
					Zone: "example.", Primary: "10.0.1.53:53", Lost: true, Error: "timed out",
					FailingSince: onset(), Confirmed: onset(), Expires: onset().Add(14 * 24 * time.Hour),
				}}
			}
		}}.overview(t)
		expectFirstMessage(t, o, "ns1 is silent")
		if got := receiveFirstMessages(t, o.Server, o.Incidents); strings.Contains(got[0], "example expires on 4 Dec") != want {
			t.Errorf("after %s, the message is %q; want the date of expiry: %t", after, got, want)
		}
	}
}

// Regression: the advice to switch displaced the warning, and each consequence repeated the doubt.
func TestCutOffMessageWarnsBeforeSwitch(t *testing.T) {
	o := scene{records: manualDatabase, down: "10.0.1.", after: time.Hour, edit: func(in *Input) {
		atFirstStep(false)(in)
		silencePrimary(in)
		in.Status.Role = roleOf("ns2", "ns1", "kKk")
		in.Status.Fleet.Heard = 1
		in.Status.Fleet.Servers[2].Heard = false
		in.Status.Fleet.Servers[2].Problems = []control.FleetProblem{control.FleetSilent}
	}}.overview(t)
	expectFirstMessage(t, o, "hears no", "Do not promote or drain until you know", "London is down", "geodns failback db.example --to nyc")
}

func TestLastSiteGetsCommandForHeldFailover(t *testing.T) {
	records := strings.Replace(manualDatabase, "; failover=manual", "", 1)
	o := scene{records: records, down: "10.0.1.", after: time.Hour, edit: func(in *Input) {
		atFirstStep(false)(in)
		for _, state := range in.Snapshot.Zones.Get([]byte(simApex)).Steering.States.Slice() {
			if state != nil {
				state.Follows = true
				state.Outnumbered = true
			}
		}
		silencePrimary(in)
		in.Status.Role = roleOf("ns2", "ns1", "kKk")
		in.Status.Fleet.Heard = 1
		in.Status.Fleet.Servers[2].Heard = false
		in.Status.Fleet.Servers[2].Problems = []control.FleetProblem{control.FleetSilent}
	}}.overview(t)
	expectFirstMessage(t, o, "hears no", "One site alone does not fail over", "London is down", "geodns failback db.example --to nyc")
}
