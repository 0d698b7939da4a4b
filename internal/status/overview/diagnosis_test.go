package overview

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
)

func TestNodesThatAreDownButRespond(t *testing.T) {
	expired := control.Target{Verdict: "down", Since: onset(), Reason: "the certificate expired", Expired: true, HTTPStatus: 200}
	recovering := control.Target{Verdict: "down", Since: onset(), OK: true, Successes: 5, Rise: 30}
	outvoted := control.Target{Verdict: "down", Own: "up", Since: onset(), OK: true}
	refused := control.Target{Verdict: "down", Since: onset(), Reason: "connection refused"}
	replies := func(code int) control.Target {
		return control.Target{Verdict: "down", Since: onset(), Address: "10.0.1.1", HTTPStatus: code}
	}
	inferior := control.Target{Verdict: "down", Since: onset(), Reason: "the certificate is self-signed", Inferior: true}
	const all, oneNode = "10.", "10.0.1.1"
	for _, c := range []struct {
		down      string
		targets   [2]control.Target
		want, not string
	}{
		{all, [2]control.Target{expired, expired}, "no live node. All certificates have expired.", "name server reaches"},
		{all, [2]control.Target{expired, expired}, "Renew the certificate", "Most probes"},
		{all, [2]control.Target{expired, refused}, "only fault is an expired certificate", "have expired"},
		{all, [2]control.Target{recovering, recovering}, "needs 25 more good probes", "Most probes"},
		{all, [2]control.Target{recovering, refused}, "Repair 10.0.1.2", "Wait."},
		{all, [2]control.Target{recovering, expired}, "down, but still respond", "Most probes"},
		{all, [2]control.Target{inferior, refused}, "down, but still respond", "Most probes"},
		{all, [2]control.Target{outvoted, outvoted}, "some name server reaches", "pass again"},
		{all, [2]control.Target{replies(404), replies(421)}, "reply 404 and 421", "Bring back"},
		{all, [2]control.Target{replies(404), replies(404)}, "as behind a CDN or a CNAME, set host=", "sends the address"},
		{all, [2]control.Target{replies(404), replies(503)}, "Bring back", "host="},
		{all, [2]control.Target{replies(403), replies(403)}, "exempt the name servers", "from it. If the probes"},
		{all, [2]control.Target{replies(403), replies(503)}, "Bring back", "exempt"},
		{oneNode, [2]control.Target{replies(403), replies(403)}, "exempt the name servers", "429"},
		{oneNode, [2]control.Target{replies(404), replies(404)}, "Repair", "host="},
		{oneNode, [2]control.Target{expired, expired}, "web1 is down. Its certificate has expired.", "Repair"},
		{oneNode, [2]control.Target{recovering, recovering}, "Wait.", "Repair"},
	} {
		got := fmt.Sprint(scene{down: c.down, after: time.Hour, edit: func(in *Input) {
			in.Target = func(slot uint32) control.Target { return c.targets[slot%2] }
			var table health.Table
			for slot := range uint32(4) {
				state := in.Snapshot.Verdicts.State(slot)
				table.Set(state, false, health.AgentRequest{Slot: slot, Share: health.WholeShare})
				table.SetMark(health.Reached, slot, state == health.Down && (c.targets[slot%2].OK || c.targets[slot%2].Expired || c.targets[slot%2].Inferior))
			}
			in.Snapshot.Verdicts = table.Verdicts()
		}}.overview(t).Incidents)
		got = regexp.MustCompile(`0x[0-9a-f]+`).ReplaceAllString(got, "") // a pointer can have the digits of a status
		if !strings.Contains(got, c.want) || strings.Contains(got, c.not) {
			t.Errorf("got %s\nwant %q and no %q", got, c.want, c.not)
		}
	}
}

// listIncidentsWith returns the incidents if the targets at the addresses in down have failed.
func listIncidentsWith(t *testing.T, records string, down map[string]control.Target) []control.Incident {
	return scene{records: records, after: time.Hour, edit: func(in *Input) {
		targets := slices.Collect(in.Snapshot.Zones.Each)[0].Steering.Targets
		in.Target = func(slot uint32) control.Target { return down[targets[slot].Name()] }
		var table health.Table
		for slot := range uint32(len(targets)) {
			target, state := in.Target(slot), health.Up
			if target.Verdict == "down" {
				state = health.Down
			}
			table.Set(state, false, health.AgentRequest{Slot: slot, Share: health.WholeShare})
			table.SetMark(health.Reached, slot, target.OK || target.Expired)
		}
		in.Snapshot.Verdicts = table.Verdicts()
	}}.overview(t).Incidents
}

// outageText returns what the short status shows of the worst of those outages.
func outageText(t *testing.T, records string, down map[string]control.Target) string {
	o := control.Outages(listIncidentsWith(t, records, down))[0]
	return fmt.Sprint(o.Headline, o.Detail, o.Effects(), o.Advice)
}

func TestAdviceCoversTheWholeOutage(t *testing.T) {
	recovering := control.Target{Verdict: "down", Since: onset(), OK: true, Successes: 5, Rise: 30}
	refused := control.Target{Verdict: "down", Since: onset(), Reason: "connection refused"}
	expired := control.Target{Verdict: "down", Since: onset(), Reason: "the certificate expired", Expired: true}
	notFound := control.Target{Verdict: "down", Since: onset(), Check: "http", HTTPStatus: 404}
	const (
		app      = "app A 10.0.1.8\napp A 10.0.2.8\napp._steer TXT \"v=steer2; check=http\"\n"
		mail     = "mail A 10.0.1.25\nmail._steer TXT \"v=steer2; check=smtp; type=A\"\n"
		spare    = "mail A 10.0.2.25\n"
		declared = "http._check TXT \"v=check2; type=http\"\n"
		both     = "app A 10.0.1.8\napp._steer TXT \"v=steer2; check=smtp,http\"\n"
	)
	type down = map[string]control.Target
	deadMail := down{"10.0.1.8": recovering, "10.0.2.8": recovering, "10.0.1.25": refused}
	rejected := down{"10.0.1.8": notFound, "10.0.2.8": notFound}
	for _, c := range []struct {
		name, records string
		down          down
		want, not     string
	}{
		{"a dead node of a live name", app + mail + spare, deadMail, "Repair 10.0.1.25", "Wait."},
		{"its users", app + mail + spare, deadMail, "Possibly.", "Probably not"},
		{"a second dead name", app + mail, deadMail, "For mail.example: yes", "Wait."},
		{
			"a hidden node", app + mail + spare,
			down{"10.0.1.8": refused, "10.0.2.8": refused, "10.0.1.25": refused},
			"Also down: 10.0.1.25", "Wait.",
		},
		{
			"certificates of two names", app + mail,
			down{"10.0.1.8": expired, "10.0.2.8": expired, "10.0.1.25": expired},
			"Renew the certificate on 10.0.1.8, 10.0.1.25 and 10.0.2.8.", "Wait.",
		},
		{"a built-in check", app, rejected, `http._check TXT "v=check2; type=http; host=NAME"`, "set host="},
		{"a declared check", app + declared, rejected, "set host= to that name in the check http", "_check TXT"},
		{"several checks", both, down{"10.0.1.8": refused}, "connection refused (check smtp, port 25)", "Wait."},
		{"one check", mail, down{"10.0.1.25": refused}, "connection refused.", "(check"},
	} {
		if got := outageText(t, c.records, c.down); !strings.Contains(got, c.want) || strings.Contains(got, c.not) {
			t.Errorf("%s: got %s\nwant %q and no %q", c.name, got, c.want, c.not)
		}
	}
}

// Regression: answers that were still cached with an earlier, longer TTL counted as proof of a late secondary.
func TestLoweredTTLBlamesNoSecondary(t *testing.T) {
	const records = "app 3600 A 10.0.1.8\napp 3600 A 10.0.2.8\napp._steer TXT \"v=steer%d; check=web\"\n"
	synctest.Test(t, func(t *testing.T) {
		in := scene{records: fmt.Sprintf(records, 1)}.input(t)
		advance := func(down string) {
			z := compile(t, cluster+fmt.Sprintf(records, 2))
			var states []health.State
			for i, target := range z.Steering.Targets {
				z.Steering.Slots, states = append(z.Steering.Slots, uint32(i)), append(states, health.Up)
				if target.Name() == down {
					states[i] = health.Down
				}
			}
			in.Snapshot = new(*in.Snapshot)
			in.Snapshot.Verdicts = healthtest.Verdicts(states, nil)
			serve(in, z)
			in.Meter.CacheTracker.Serve(in.Snapshot)
			in.Meter.CacheTracker.Update()
			time.Sleep(time.Minute)
			in.Meter.CacheTracker.Update()
			in.Now = time.Now()
		}
		advance("")
		advance("10.0.1.8")
		got := fmt.Sprint(Incidents(in)[0].Answer(control.UsersQuestion))
		if want := "Some, until 03:14 UTC."; !strings.Contains(got, want) || strings.Contains(got, "secondary") {
			t.Errorf("got %s, want %q and no secondary", got, want)
		}
	})
}

func TestSharedNodesAreNamedOnce(t *testing.T) {
	var records string
	for i := range 50 {
		records += fmt.Sprintf("shop%d A 10.0.1.8\nshop%[1]d._steer TXT \"v=steer2; check=http\"\n", i)
	}
	got := outageText(t, records, map[string]control.Target{"10.0.1.8": {Verdict: "down", Since: onset(), Reason: "connection refused"}})
	if want := "and 48 more use 10.0.1.8."; !strings.Contains(got, want) {
		t.Errorf("got %s\nwant %q", got, want)
	}
}
