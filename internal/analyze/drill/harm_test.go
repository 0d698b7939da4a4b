package drill

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

const harmZone = `wide A 192.0.2.10
wide A 198.51.100.21
wide A 198.51.100.22
wide._steer TXT "v=steer2; check=web"
`

// withFaults returns a Snapshot in which London and some other addresses are down, or busy.
func withFaults(snap snapshot.Snapshot, down []string, busy bool) *snapshot.Snapshot {
	var table health.Table
	for z := range snap.Zones.Each {
		for i, x := range z.Steering.Targets {
			fails := slices.Contains(down, x.Name())
			isUp := !fails && !strings.HasPrefix(x.Name(), "192.0.2.")
			table.Set(health.StateOf(isUp), false, health.AgentRequest{Slot: uint32(i), Share: health.WholeShare})
			table.SetMark(health.Busy, uint32(i), fails && busy)
		}
	}
	snap.Verdicts = table.Verdicts()
	return &snap
}

func TestOnlyUnplannedHarmEndsADrill(t *testing.T) {
	th := open(t, stageZone+soloZone+harmZone)
	plan, err := th.runner.Plan(Order{Site: Site{Name: "lon"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		what, down string
		busy       bool
		want       string
	}{
		{"only the planned loss", "", false, ""},
		{"a name that London never served", "198.51.100.80", false, ""},
		{"one survivor of two", "198.51.100.21", false, ""},
		{"both survivors", "198.51.100.21 198.51.100.22", false, "wide.c.example. A has lost its remaining nodes"},
		{"an overload", "198.51.100.21", true, "wide.c.example. A has an overloaded node"},
	} {
		snap := withFaults(*th.up, strings.Fields(tt.down), tt.busy)
		if got := newLookout(plan.scene, plan.scene.lose(HowTimeout)).findHarm(snap, time.Now()); got != tt.want {
			t.Errorf("%s: the harm is %q, want %q", tt.what, got, tt.want)
		}
	}
}

// The drill fails London's addresses for every name, also for those that its plan does not have.
func TestNamesOutsideThePlanEndADrill(t *testing.T) {
	const (
		withoutSites = "$ORIGIN d.example.\n$TTL 300\n@ SOA ns1.c.example. hostmaster 1 60 60 60 60\n@ NS ns1.c.example.\n" +
			"web._check TXT \"v=check2; type=http; port=80\"\n"
		alone     = "shop A 192.0.2.10\nshop._steer TXT \"v=steer2; check=web\"\n"
		orNothing = "shop A 192.0.2.10\nshop._steer TXT \"v=steer2; check=web; empty=none\"\n"
		pair      = alone + "shop A 198.51.100.21\n"
		deadPair  = "shop A 192.0.2.21\nshop A 198.51.100.21\nshop._steer TXT \"v=steer2; check=web\"\n"
	)
	for _, tt := range []struct {
		what, other, added, downBefore, down, want string
	}{
		{what: "another zone's survivor works", other: pair},
		{what: "another zone still answers with its only node", other: alone},
		{what: "another zone's survivor dies", other: pair, down: "198.51.100.21", want: "shop.d.example. A has no live node elsewhere"},
		{what: "a name was dead already", other: deadPair, downBefore: "192.0.2.21 198.51.100.21", down: "192.0.2.21 198.51.100.21"},
		{what: "a new name gets no answer", added: orNothing, want: "shop.c.example. A has no live node elsewhere"},
	} {
		synctest.Test(t, func(t *testing.T) {
			th := open(t, stageZone)
			table := geography(t)
			th.up = serve(t, table, []string{stageZone, withoutSites + tt.other}, strings.Fields(tt.downBefore)...)
			th.down = serve(t, table, []string{stageZone + tt.added, withoutSites + tt.other}, strings.Fields("192.0.2.10 "+tt.down)...)
			events, err := th.play(t.Context(), Order{For: 2 * time.Second})
			if got := reportOf(t, events).Harm; err != nil || got != tt.want {
				t.Errorf("%s: the harm is %q (%v), want %q", tt.what, got, err, tt.want)
			}
		})
	}
}

func TestRemovedRecordsNeedNotRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := open(t, stageZone+harmZone)
		th.rises = time.Hour // the edit stays
		th.down = serve(t, geography(t), []string{strings.Replace(stageZone, "www 60 A 192.0.2.10\n", "", 1)})
		events, err := th.play(t.Context(), Order{For: 2 * time.Second})
		if r := reportOf(t, events); err != nil || !r.Back {
			t.Errorf("the report is %+v (%v), want all nodes back", r, err)
		}
	})
}

// Clients get the drilled site again when nothing else works, which is no late failover.
func TestHarmedNameIsNotLate(t *testing.T) {
	d := drill{plan: &Plan{}}
	d.watches = []*watch{{plan: &Name{}, promise: time.Second, gone: -1, lastGone: time.Second / 2}}
	r := d.report(d.state.Since.Add(time.Minute), ending{harm: "www has lost its remaining nodes"}, 0)
	if got := r.Names[0].Result; got != NotJudged || r.Held {
		t.Errorf("the verdict is %s (held: %t), want the name not judged, and the drill failed", got, r.Held)
	}
}

// A failover waits for proof of its standby, while the drilled site has lost only one of its families.
func TestHalfFailedSiteIsNoHarm(t *testing.T) {
	makeSupply := func(stage steer.Stage, up int) *supply {
		return &supply{Census: report.Census{Stage: stage, Count: report.Count{Up: up}}, steady: up}
	}
	for up, want := range map[int]string{3: "", 2: "has too few nodes left", 1: "has too few nodes left"} {
		if got := makeSupply(steer.BelowFloor, up).describeShortfall(makeSupply(steer.Normal, 2)); got != want {
			t.Errorf("with %d nodes up and 2 in the plan, the harm is %q, want %q", up, got, want)
		}
	}
}
