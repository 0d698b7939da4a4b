package overview

import (
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/paged"
	"geodns/internal/control"
	"geodns/internal/steer"
	"geodns/internal/steer/failoversync"
)

func deadNameIncidents(o control.Overview) []control.Incident {
	return where(o.Incidents, func(x control.Incident) bool { return x.Kind == kindNameDown })
}

// activateSecondStep makes the second step of all failovers the active one.
func activateSecondStep(in *Input) {
	b := in.Snapshot.Zones.Get([]byte(simApex)).Steering
	states := make([]*steer.RuleState, len(b.Rules()))
	now := make([]*steer.QueryState, len(states))
	for i, r := range b.Rules() {
		if r.FailsOver() {
			now[i] = &steer.QueryState{Active: 2}
			states[i] = &steer.RuleState{}
			states[i].Step = r.Order()[1]
		}
	}
	b.States, b.Now = paged.Of(states), paged.Of(now)
}

// Regression: the status advised geodns failback, although that would choose the active step again.
func TestBestStepHasLostFamily(t *testing.T) {
	const records = "a._site TXT \"v=site1; net=10.1.0.0/16; net=fd00:1::/32\"\nb._site TXT \"v=site1; net=10.2.0.0/16; net=fd00:2::/32\"\n" +
		"db A 10.1.0.1\ndb AAAA fd00:1::1\ndb A 10.2.0.1\ndb AAAA fd00:2::1\n" +
		"db._steer TXT \"v=steer2; policy=failover; order=a,b; failback=manual; check=web\"\n"
	repair := []string{"db.example points to a choice that has lost IPv6.", "Repair IPv6 at b."}
	failBack := []string{"a choice that is down", "did not switch", "geodns failback"}
	for _, tt := range []struct {
		name, down     string
		want, unwanted []string
	}{
		{"a has lost IPv4", "10.1.0.1 fd00:2::1", repair, failBack},
		{"a is whole", "fd00:2::1", failBack, repair},
	} {
		o := scene{records: records, after: time.Hour, edit: func(in *Input) {
			failing(in, tt.down)
			activateSecondStep(in)
		}}.overview(t)
		wantClaims(t, tt.name, o.Incidents, tt.want, tt.unwanted)
	}
}

// Regression: a name "still had live AAAA records", although its AAAA answers were empty because IPv6 was dead.
func TestEmptyFamilyIsNotLive(t *testing.T) {
	const records = "fe A 10.0.1.7\nfe AAAA fd00::7\nm._node TXT \"v=node2; addr=10.0.1.7; addr=fd00::7\"\n" +
		"fe._steer TXT \"v=steer2; policy=failover; order=m; check=web; empty=none\"\n"
	o := scene{records: records, down: "fd00:", after: time.Hour}.overview(t)
	wantClaims(t, "IPv6 is dead", deadNameIncidents(o), []string{"fe.example"}, []string{"still has live"})
}

// Regression: the advice gave the first name's fallback as that of all dead names.
func TestFallbacksOfDeadNames(t *testing.T) {
	dead := func(label, empty string) string {
		return label + " A 10.0.1.7\n" + label + "._steer TXT \"v=steer2; check=web; empty=" + empty + "\"\n"
	}
	for empty, want := range map[string]string{
		"none":     "Stopped returning addresses.",
		"all":      "For a.example: stopped returning addresses.",
		"10.0.9.9": "For a.example: stopped returning addresses.",
	} {
		o := scene{records: dead("a", "none") + dead("b", empty), down: "10.0.1.7", after: time.Hour}.overview(t)
		if got := deadNameIncidents(o)[0].Answer(control.DoneQuestion).Short; got != want {
			t.Errorf("with empty=%s for b: got %q, want %q", empty, got, want)
		}
	}
}

// dualSites has a name with both families at two sites. It lacks the last tags of its policy, and the closing quote.
const dualSites = `a._site TXT "v=site1; net=10.1.0.0/16; net=fd00:1::/32"
b._site TXT "v=site1; net=10.2.0.0/16; net=fd00:2::/32"
db A 10.1.0.1
db A 10.2.0.1
db AAAA fd00:1::1
db AAAA fd00:2::1
db._steer TXT "v=steer2; check=web; `

// Regression: a name "did not resolve" although only IPv6 was dead, and a failover had no incident at all.
func TestNameThatLostOneFamily(t *testing.T) {
	const ipv4, ipv6, failover = "10.1.0.1 10.2.0.1", "fd00:1::1 fd00:2::1", "policy=failover; order=a,b; "
	lost := func(family string) []string {
		return []string{"db.example has no live node over " + family + ".", "Yes, some.", "clients that have only " + family}
	}
	wholeName := []string{"has no live node.", "The name does not resolve.", "Stopped returning addresses."}
	for _, tt := range []struct {
		tags, down     string
		want, unwanted []string
	}{
		{"empty=none", ipv6, lost("IPv6"), wholeName},
		{"empty=none", ipv4, lost("IPv4"), wholeName},
		{"empty=none", ipv4 + " " + ipv6, wholeName, []string{"over IPv"}},
		{"empty=none; type=AAAA", ipv6, lost("IPv6"), wholeName},
		{"empty=10.9.0.1,fd00:9::1", ipv6, lost("IPv6"), wholeName},
		{"empty=all", ipv6, []string{"has no live node over IPv6.", "still returns nodes"}, wholeName},
		{failover + "empty=none", ipv6, lost("IPv6"), wholeName},
		{failover + "empty=10.9.0.1,fd00:9::1", ipv6, lost("IPv6"), wholeName},
		// The active step was never meant for IPv6.
		{"policy=failover; order=10.1.0.1,b; empty=none", "fd00:2::1", nil, []string{"db.example"}},
	} {
		o := scene{records: dualSites + tt.tags + "\"\n", after: time.Hour, edit: func(in *Input) { failing(in, tt.down) }}.overview(t)
		wantClaims(t, tt.tags+" without "+tt.down, deadNameIncidents(o), tt.want, tt.unwanted)
	}
}

// Regression: in the seconds before a failover switched by itself, the status said to switch it by hand.
func TestAdviceOnAFailoverThatWillSwitch(t *testing.T) {
	const db = "db A 10.0.1.1\ndb A 10.0.2.1\ndb._steer TXT \"v=steer2; policy=failover; order=lon,nyc; failback=manual; check=web\"\n"
	records := db + strings.ReplaceAll(db, "db", "ldap")
	forced := steer.FailoverState{By: steer.ByForce, Follows: true, Link: failoversync.Connected}
	waitsForProbes := steer.FailoverState{Unproven: true}
	followsPrimary := steer.FailoverState{Follows: true, Link: failoversync.Connected}
	lostPrimary := steer.FailoverState{Follows: true, Link: failoversync.Lost}
	const wait, act = "Wait a few seconds.", "Switch to a live choice."
	for _, c := range []struct {
		name     string
		db, ldap steer.FailoverState
		after    time.Duration
		want     string
	}{
		{"one is forced", followsPrimary, forced, 5 * time.Second, act},
		{"it waits for probes", waitsForProbes, waitsForProbes, 5 * time.Second, wait},
		{"it follows the primary", followsPrimary, followsPrimary, 5 * time.Second, wait},
		{"no proof has come", waitsForProbes, waitsForProbes, 2 * time.Minute, act},
		{"the primary has not switched", followsPrimary, followsPrimary, 2 * time.Minute, act},
		{"the primary is lost", lostPrimary, lostPrimary, 5 * time.Second, "First check the primary's site from outside. Then switch to a live choice."},
	} {
		stay := func(in *Input) {
			b := in.Snapshot.Zones.Get([]byte("\x07example\x00")).Steering
			states, now := make([]*steer.RuleState, len(b.Rules())), make([]*steer.QueryState, len(b.Rules()))
			for i, r := range b.Rules() {
				if r.FailsOver() {
					now[i], states[i] = &steer.QueryState{Active: 1}, &steer.RuleState{}
					states[i].FailoverState = c.db
					if string(r.Owner) == "\x04ldap" {
						states[i].FailoverState = c.ldap
					}
					states[i].Step, states[i].Held = "lon", true
				}
			}
			b.States, b.Now, b.Link, b.Copy = paged.Of(states), paged.Of(now), c.db.Link, c.db.Follows
		}
		list := scene{records: records, down: "10.0.1.1", after: c.after, edit: stay}.overview(t).Incidents
		x := list[slices.IndexFunc(list, func(x control.Incident) bool { return x.Kind == kindNameDown })]
		if got := x.Answer(control.TodoQuestion); got.Short != c.want || len(got.Commands) != 2 {
			t.Errorf("%s: the advice is %+v, want %q and a command for each name", c.name, got, c.want)
		}
	}
}
