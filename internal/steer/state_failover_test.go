package steer_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"geodns/internal/base/paged"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/failoversync"
)

// follows runs a failover over time, to check which node is returned after each health change.
type follows struct {
	*cluster
	lead []*steer.RuleState
}

func (x *follows) at(t *testing.T, minute int, down ...string) (first string, again time.Time) {
	t.Helper()
	x.down(down...)
	now := time.Unix(1_700_000_000, 0).Add(time.Duration(minute) * time.Minute)
	x.lead, again = x.follow(x.program.Inherit(x.lead), now)
	if same, _ := x.follow(x.lead, now); !slices.Equal(same, x.lead) {
		t.Error("a second evaluation with the same verdicts changed the state")
	}
	x.chooser.Reset()
	got := picked(x.addrs(t, "db", steer.V4), x.chooser.Address(&x.moment, x.rule(t, "db", typeOf(steer.V4)), steer.V4, nil))
	if len(got) != 1 {
		t.Fatalf("minute %d, down %v: %v is answered, want one address", minute, down, got)
	}
	return strings.TrimPrefix(got[0].String(), "192.0.2."), again
}

func failover(order, tags, check string) string {
	return top + pool("db", 3) + fmt.Sprintf(`
db._check TXT "v=check2; type=mysql; use=db%s"
db._steer TXT "v=steer2; policy=failover; order=%s; check=db%s"
`, check, order, tags)
}

const threeSteps = "192.0.2.1,192.0.2.2,192.0.2.3"

func TestLead(t *testing.T) {
	const a, b, c = "192.0.2.1", "192.0.2.2", "192.0.2.3"
	type step struct {
		minute int
		down   []string
		want   string
	}
	tests := []struct {
		name, tags, check string
		steps             []step
	}{
		{"by itself", "", "", []step{
			{0, nil, "1"}, {1, []string{a}, "2"}, {2, []string{a, b}, "3"}, {3, []string{a}, "2"}, {4, nil, "1"},
		}},
		{"holds what was answered last", "", "", []step{
			{0, []string{a}, "2"}, {1, []string{a, b, c}, "2"}, {2, []string{b, c}, "1"}, {3, []string{a, b, c}, "1"}, {4, []string{a, b}, "3"}, {5, []string{a, b, c}, "3"},
		}},
		{"nothing to hold at the start", "", "", []step{{0, []string{a, b, c}, "1"}, {1, []string{a}, "2"}}},
		{"on command", "; failback=manual", "", []step{
			{0, nil, "1"},
			{1, []string{a}, "2"},
			{2, nil, "2"},
			{3, []string{b}, "1"},
			{4, nil, "1"},
			{5, []string{a, b, c}, "1"},
			// The active step gets ten seconds to recover.
			{6, []string{a, b}, "1"},
			{7, []string{a, b}, "3"},
			{8, nil, "3"},
		}},
		// If everything is down at the start, the first step gets time to recover.
		{"on command, all down at first", "; failback=manual", "", []step{
			{0, []string{a, b, c}, "1"}, {1, []string{a, b}, "1"}, {2, []string{a, b}, "3"}, {3, nil, "3"},
		}},
		{"after a while", "; failback=10m", "", []step{
			{0, nil, "1"},
			{1, []string{a}, "2"},
			{2, nil, "2"},
			{11, nil, "2"},
			{12, nil, "1"},
			// Flapping restarts the failback timer.
			{20, []string{a}, "2"},
			{21, nil, "2"},
			{25, []string{a}, "2"},
			{32, nil, "2"},
			{41, nil, "2"},
			{42, nil, "1"},
			// If the active step fails, the delay does not apply.
			{50, []string{a}, "2"},
			{51, nil, "2"},
			{52, []string{b}, "1"},
		}},
		{"after a while of its own", "; failback=10m", "", []step{
			{0, []string{a, b}, "3"},
			{1, []string{a}, "3"}, // the second step recovers
			{10, nil, "3"},        // the first step recovers
			{11, nil, "2"},
			{19, nil, "2"},
			{20, nil, "1"},
		}},
		{"the writer", "; failback=manual", "; role=writable", []step{
			{0, []string{b, c}, "1"},
			{1, []string{a, b, c}, "1"}, // no writer
			{2, []string{a, c}, "2"},    // promoted
			{3, []string{c}, "2"},       // the old writer recovers and is still writable
			{4, []string{b}, "2"},       // two other nodes are writable
			{5, []string{a, b, c}, "2"},
			{6, []string{b, c}, "1"},
			{7, nil, "1"},
		}},
	}
	for _, tt := range tests {
		x := &follows{cluster: serve(t, failover(threeSteps, tt.tags, tt.check), noWorld(t))}
		for _, s := range tt.steps {
			if got, _ := x.at(t, s.minute, s.down...); got != s.want {
				t.Errorf("%s: minute %d, down %v: %s is answered, want %s", tt.name, s.minute, s.down, got, s.want)
			}
		}
	}
}

// While a failback delay is running, Next returns its end time.
func TestLeadAgain(t *testing.T) {
	x := &follows{cluster: serve(t, failover(threeSteps, "; failback=10m", ""), noWorld(t))}
	if _, again := x.at(t, 0, "192.0.2.1"); !again.IsZero() {
		t.Errorf("the next evaluation is due at %v, want none while no failback is pending", again)
	}
	for _, minute := range []int{5, 6} {
		if _, again := x.at(t, minute); !again.Equal(time.Unix(1_700_000_000, 0).Add(15 * time.Minute)) {
			t.Errorf("minute %d: it is looked at again at %v, want minute 15", minute, again)
		}
	}
	if got, again := x.at(t, 15); got != "1" || !again.IsZero() {
		t.Errorf("minute 15: %s is answered, want 1; it is looked at again at %v, want never", got, again)
	}
}

// The active step carries over to a zone version that changes and reorders the steps.
func TestLeadOfNextVersion(t *testing.T) {
	x := &follows{cluster: serve(t, failover(threeSteps, "; failback=manual", ""), noWorld(t))}
	x.at(t, 0, "192.0.2.1")
	x.cluster = serve(t, failover("192.0.2.3,192.0.2.1,192.0.2.2", "; failback=manual", ""), noWorld(t))
	if got, _ := x.at(t, 1); got != "2" {
		t.Errorf("%s is answered, want 2, as before", got)
	}
	x.cluster = serve(t, failover("192.0.2.3,192.0.2.1", "; failback=manual", ""), noWorld(t))
	if got, _ := x.at(t, 2); got != "3" {
		t.Errorf("%s is answered, want 3: the step that served is gone", got)
	}
}

// A CNAME failover has a state like any other.
func TestLeadOfAliases(t *testing.T) {
	c := serve(t, top+`
www CNAME www.cdn.example.
lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
www._steer TXT "v=steer2; policy=failover; order=nyc,lon; cname=lon:a.cdn.example.; cname=nyc:b.cdn.example.; check=none"
`, noWorld(t))
	if states, _, _ := c.next(nil, time.Now()); states[0].Serves().Step != "nyc" {
		t.Errorf("the active step is %+v, want nyc", states[0].Serves())
	}
}

// While anything is live, failback=auto gives the same answers as a stateless failover, for random
// zones, verdicts and drains.
func TestLeadIsTheFirst(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		m := drawModel(t)
		c := m.serve(t, dir, "www")
		var lead []*steer.RuleState
		for range 4 {
			var led []*steer.QueryState
			lead, led, _ = c.next(lead, time.Time{})
			for f := range m.addrs {
				if len(m.addrs[f]) == 0 {
					continue
				}
				r := c.rule(t, "www", typeOf(steer.Family(f)))
				plain := c.with(r, steer.Family(f), nil)
				led := c.with(r, steer.Family(f), led)
				if m.writers() || m.steer.Failback.Mode != steertxt.FailbackAuto || !plain.Stage.IsLive() {
					continue
				}
				sameRecords := plain.Site == led.Site && slices.Equal(plain.Pick, led.Pick)
				// A step that its first verdict may make whole keeps the clients that no whole step can serve.
				mayStay := plain.Stage == steer.BelowFloor && lead[0] != nil && m.picksJoiningStep(f, lead[0].Step, led.Pick)
				if plain.Stage != led.Stage || (!sameRecords && !mayStay) {
					t.Fatalf("family %d: the result is %+v, want %+v as without state\n%s", f, led, plain, m.text("www"))
				}
			}
			m.drawMoment(t)
			m.bring(c)
		}
	})
}

// with selects records using the given state.
func (c *cluster) with(r *steer.Rule, f steer.Family, now []*steer.QueryState) steer.Result {
	was := c.moment
	defer func() { c.moment = was }()
	c.choose(now)
	c.moment.NoClient, c.moment.Draw = true, 1
	c.chooser.Reset()
	res := c.chooser.Address(&c.moment, r, f, nil)
	res.Pick = slices.Clone(res.Pick)
	return res
}

// choose sets the state that the cluster selects records with.
func (c *cluster) choose(now []*steer.QueryState) {
	b := *c.moment.LiveProgram
	b.Now = paged.Of(now)
	c.moment.LiveProgram = &b
}

// follow advances the state to the given time and applies it to the cluster.
func (c *cluster) follow(was []*steer.RuleState, at time.Time) (states []*steer.RuleState, again time.Time) {
	states, now, again := c.next(was, at)
	c.choose(now)
	c.moment.States = paged.Of(states)
	return states, again
}

// next returns the state of all rules at the given time.
func (c *cluster) next(was []*steer.RuleState, at time.Time) (states []*steer.RuleState, now []*steer.QueryState, again time.Time) {
	m := &steer.Inputs{LiveProgram: c.moment.LiveProgram, Verdicts: c.moment.Verdicts}
	states, now = make([]*steer.RuleState, len(c.program.Rules())), make([]*steer.QueryState, len(c.program.Rules()))
	copy(states, was)
	for i, r := range c.program.Rules() {
		var when time.Time
		states[i], now[i], when = r.Next(m, states[i], at)
		if again.IsZero() || !when.IsZero() && when.Before(again) {
			again = when
		}
	}
	return states, now, again
}

// With failback=manual, a secondary follows its primary, even if the step is down or the primary is
// unreachable. With lead=self, it decides for itself while the primary is unreachable. With
// role=writable or automatic failback, it does not need lead=self to do so.
func TestLeadOfCopy(t *testing.T) {
	const a, b = "192.0.2.1", "192.0.2.2"
	told := "\ndb._state TXT \"v=state1; active=192.0.2.2\"\n"
	tests := []struct {
		name, tags, state string
		own, alone        bool     // own: not a secondary; alone: the primary is unreachable
		want              []string // all up; the second down; the first down; all up
	}{
		{"told", "; failback=manual", told, false, false, []string{"2", "2", "2", "2"}},
		{"told of no step that there is", "; failback=manual", strings.ReplaceAll(told, b, "192.0.2.77"), false, false, []string{"1", "1", "2", "2"}},
		{"not told", "; failback=manual", "", false, false, []string{"1", "1", "2", "2"}},
		{"ours", "; failback=manual", told, true, false, []string{"1", "1", "2", "2"}},
		{"holds alone", "; failback=manual", told, false, true, []string{"2", "2", "2", "2"}},
		{"follows while it hears", "; failback=manual; lead=self", told, false, false, []string{"2", "2", "2", "2"}},
		{"acts alone", "; failback=manual; lead=self", told, false, true, []string{"2", "1", "2", "2"}},
		{"by itself", "", told, false, false, []string{"1", "1", "2", "1"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			x := &follows{cluster: serve(t, failover(threeSteps, tt.tags, "")+tt.state, noWorld(t))}
			if x.moment.Copy = !tt.own; !tt.own {
				x.moment.Link = linkOf(tt.alone)
			}
			for i, down := range [][]string{nil, {b}, {a}, nil} {
				if got, _ := x.at(t, i, down...); got != tt.want[i] {
					t.Errorf("with %v down, %s is answered, want %s", down, got, tt.want[i])
				}
			}
		})
	}
}

func linkOf(lost bool) failoversync.Link {
	if lost {
		return failoversync.Lost
	}
	return failoversync.Connected
}

// A record without counters comes from an older release or was written by hand. Such a primary
// accepts no reports, so a secondary follows it again as soon as it is reachable.
func TestLeadOfCopyReturns(t *testing.T) {
	x := &follows{cluster: serve(t, failover(threeSteps, "; failback=manual; lead=self", "")+"\ndb._state TXT \"v=state1; active=192.0.2.2\"\n", noWorld(t))}
	if !x.moment.HasDecisions() {
		t.Error("HasDecisions = false for a zone with the primary's decision")
	}
	x.moment.Copy = true
	const b = "192.0.2.2"
	for i, step := range []struct {
		alone bool
		down  []string
		want  string
	}{
		{false, nil, "2"},
		{false, []string{b}, "2"}, // the primary may still reach the node
		{true, []string{b}, "1"},
		{true, nil, "1"}, // the active step stays active
		{false, nil, "2"},
		{true, nil, "2"},
	} {
		x.moment.Link = linkOf(step.alone)
		if got, _ := x.at(t, i, step.down...); got != step.want {
			t.Errorf("step %d: %s is answered, want %s", i, got, step.want)
		}
	}
}

// Each step's failback timer survives a restart, even with the old store format that has one timer
// for all steps.
func TestLeadAfterRestart(t *testing.T) {
	const a, b = "192.0.2.1", "192.0.2.2"
	for _, tt := range []struct {
		name string
		old  bool
		want []string // at minutes 11 and 20
	}{{"", false, []string{"2", "1"}}, {"of before", true, []string{"1", "1"}}} {
		x := &follows{cluster: serve(t, failover(threeSteps, "; failback=10m", ""), noWorld(t))}
		x.at(t, 0, a, b)
		x.at(t, 1, a)
		x.at(t, 10)
		stored, err := json.Marshal(steer.Remember(map[string][]*steer.RuleState{"example.": x.lead}))
		if err != nil {
			t.Fatal(err)
		}
		var all steer.Remembered
		if err := json.Unmarshal(stored, &all); err != nil {
			t.Fatal(err)
		}
		if tt.old {
			all.Zones["example."][0].Up = nil
		}
		x.lead = all.Recall()["example."]
		for i, minute := range []int{11, 20} {
			if got, _ := x.at(t, minute); got != tt.want[i] {
				t.Errorf("a store %s, minute %d: %s is answered, want %s", tt.name, minute, got, tt.want[i])
			}
		}
	}
}

// Regression test: when each site had lost one address family, queries for the family that the
// active step had lost got no data.
func TestHalfDeadSteps(t *testing.T) {
	c := serve(t, top+`
db A 192.0.2.1
db A 198.51.100.1
db AAAA 2001:db8:1::1
db AAAA 2001:db8:2::1
lon._site TXT "v=site1; net=192.0.2.0/24; net=2001:db8:1::/48"
nyc._site TXT "v=site1; net=198.51.100.0/24; net=2001:db8:2::/48"
up._check TXT "v=check2; type=tcp; port=80"
db._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=up"
`, noWorld(t))
	c.down("192.0.2.1", "2001:db8:2::1")
	for f, want := range map[steer.Family]string{steer.V4: "198.51.100.1", steer.V6: "2001:db8:1::1"} {
		c.chooser.Reset()
		got := picked(c.addrs(t, "db", f), c.chooser.Address(&c.moment, c.rule(t, "db", typeOf(f)), f, nil))
		if len(got) != 1 || got[0].String() != want {
			t.Errorf("%v is answered, want %s", got, want)
		}
	}
}

// A cut-off secondary holds the shared step even if order= lists the two families apart.
func TestLeadPerFamily(t *testing.T) {
	x := &follows{cluster: serve(t, failover(threeSteps+",2001:db8::99", "; failback=manual", "")+"\ndb AAAA 2001:db8::99\ndb._state TXT \"v=state1; active=192.0.2.2\"\n", noWorld(t))}
	x.moment.Copy, x.moment.Link = true, linkOf(true)
	for i, down := range [][]string{nil, {"192.0.2.2"}} {
		if got, _ := x.at(t, i, down...); got != "2" {
			t.Errorf("with %v down, %s is answered, want 2", down, got)
		}
	}
}

// Regression: an unknown writer's verdict hid a later check that had failed, so the order of the checks changed the answer.
func TestFailedCheckOutweighsUnknownWriter(t *testing.T) {
	for _, checks := range []string{"db,web", "web,db"} {
		c := serve(t, top+`www A 192.0.2.1
db._check TXT "v=check2; type=mysql; use=db; role=writable"
web._check TXT "v=check2; type=tcp; port=80"
www._steer TXT "v=steer2; policy=failover; order=192.0.2.1; check=`+checks+`"
`, noWorld(t))
		c.judge(func(_ netip.Addr, check string) health.State {
			if check == "web" {
				return health.Down
			}
			return health.Unknown
		})
		if got := c.with(c.rule(t, "www", wire.TypeA), steer.V4, []*steer.QueryState{{}}).Stage; got != steer.NoWriter {
			t.Errorf("with check=%s, the stage is %v, want %v", checks, got, steer.NoWriter)
		}
	}
}
