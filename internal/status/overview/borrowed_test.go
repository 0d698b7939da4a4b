package overview

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/internal/health"
)

// borrowing returns a scene as a member sees it that cannot probe some addresses. The scene's own server reports to it.
func borrowing(t *testing.T, sc scene, isBlindTo func(address string) bool) scene {
	prober := sc
	prober.edit = func(in *Input) {
		if sc.edit != nil {
			sc.edit(in)
		}
		addresses := map[uint32]string{}
		for z := range in.Snapshot.Zones.Each {
			for i := 0; z.Steering != nil && i < len(z.Steering.Slots); i++ {
				addresses[z.Steering.Slots[i]] = z.Steering.Targets[i].Name()
			}
		}
		probe := in.Target
		in.Target = func(slot uint32) control.Target {
			target := probe(slot)
			target.Address = addresses[slot]
			return target
		}
	}
	reports := outageReportsOf(t, prober)
	blind := sc
	blind.edit = func(in *Input) {
		prober.edit(in)
		if in.Reports == nil {
			in.Reports = map[string]map[string]DrainReport{}
		}
		for key, r := range reports {
			if in.Reports[key] == nil {
				in.Reports[key] = map[string]DrainReport{"prober": r}
			}
		}
		probe := in.Target
		in.Target = func(slot uint32) control.Target {
			x := probe(slot)
			if x.Verdict != "down" || !isBlindTo(x.Address) {
				return x
			}
			return control.Target{Address: x.Address, Verdict: "down", FromPeers: true, Since: x.Since, At: in.Now, Drilled: x.Drilled, Reason: "no route"}
		}
	}
	return blind
}

func listLevels(list []control.Incident) (levels []string) {
	for _, x := range list {
		levels = append(levels, fmt.Sprint(x.Level, " ", describeForPager(&x)))
	}
	return levels
}

func TestBorrowedVerdictsGiveTheSameLevels(t *testing.T) {
	for _, sc := range scenes(t) {
		if sc.name == "hosting, a deploy and a broken application" {
			continue // reports are by address, so only a probe of one family tells these apart: see TestMemberWithoutIPv6
		}
		want := listLevels(sc.overview(t).Incidents)
		got := listLevels(borrowing(t, sc, func(string) bool { return true }).overview(t).Incidents)
		if !slices.Equal(got, want) {
			t.Errorf("%s: a member without probes has %q, want %q", sc.name, got, want)
		}
	}
}

// twoApps has the names shop and blog on two nodes with both families. The letters are the states of shop's nodes and
// then of blog's: up, failing, passing again, waiting for its turn, expired, or limited.
func twoApps(states string, hasIPv6 bool) scene {
	const app = "X A 10.0.1.5\nX A 10.0.2.6\nX AAAA fd00::5\nX AAAA fd00::6\nX._steer TXT \"v=steer2; policy=all; check=http\"\n"
	const nodes = "n5._node TXT \"v=node2; addr=10.0.1.5; addr=fd00::5\"\nn6._node TXT \"v=node2; addr=10.0.2.6; addr=fd00::6\"\n"
	named := func(name string) string { return strings.NewReplacer("X A", name+" A", "X._", name+"._").Replace(app) }
	return scene{records: nodes + named("shop") + named("blog"), after: time.Minute, edit: func(in *Input) {
		b := in.Snapshot.Zones.Get([]byte(simApex)).Steering
		var table health.Table
		var targets []control.Target
		for slot, target := range b.Targets {
			is := byte('u')
			if i := slices.Index([]string{"shop.example", "blog.example"}, b.Checks[target.Check].For); i >= 0 {
				is = states[2*i+int(target.Addr.As16()[15])-5]
			}
			x := control.Target{Verdict: "down", Since: onset(), At: in.Now, Reason: "failed", Rise: 30, OK: is == 'p', Expired: is == 'e'}
			switch is {
			case 'w':
				x.At = onset()
			case 'l':
				x.HTTPStatus = http.StatusTooManyRequests
			}
			table.Set(health.StateOf(is == 'u'), false, health.AgentRequest{Slot: uint32(slot), Share: health.WholeShare})
			table.SetMark(health.Reached, uint32(slot), (x.OK || x.Expired) && (hasIPv6 || target.Addr.Is4()))
			targets = append(targets, x)
		}
		in.Snapshot.Verdicts = table.Verdicts()
		in.Target = func(slot uint32) control.Target { return targets[slot] }
	}}
}

// Regression: such a member paged after a rolling deploy.
func TestMemberWithoutIPv6(t *testing.T) {
	summarise := func(sc scene) (list []string) {
		for _, o := range control.Outages(sc.overview(t).Incidents) {
			list = append(list, fmt.Sprint(o.Level, " ", describeForPager(&o.Incident), ": ", o.Next.Short))
		}
		return list
	}
	all := []string{"eeee", "eeuu", "eueu", "llll", "lluu", "lulu", "wwpp"}
	for i := range 81 {
		all = append(all, string([]byte{"ufp"[i%3], "ufp"[i/3%3], "ufp"[i/9%3], "ufp"[i/27]}))
	}
	for _, states := range where(all, func(states string) bool { return states != "uuuu" }) {
		want := summarise(twoApps(states, true))
		got := summarise(borrowing(t, twoApps(states, false), func(address string) bool { return strings.Contains(address, ":") }))
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", states, got, want)
		}
	}
}

// Regression: the page for nodes that limited only the probes said to bring back a node.
func TestAdviceNamesTheRateLimit(t *testing.T) {
	for states, want := range map[string]bool{"llll": true, "lluu": true, "lulu": true, "lflf": false, "ffff": false} {
		next := twoApps(states, true).overview(t).Incidents[0].Next
		if got := strings.Contains(next.Short, "Exempt the name servers"); got != want {
			t.Errorf("%s: the next step is %q, want an exemption from the limit: %t", states, next.Short, want)
		}
	}
}

// Regression: the exemption replaced the drain that would end the outage at once.
func TestRateLimitKeepsUrgentCommands(t *testing.T) {
	const urgent = "Repair or drain the site."
	tried := false
	adviceOnSite := func(sc scene) *control.Advice {
		for _, x := range sc.overview(t).Incidents {
			if fix := x.Answer(control.TodoQuestion); x.Kind == kindSiteDown && fix != nil {
				return fix
			}
		}
		return &control.Advice{}
	}
	for _, sc := range scenes(t) {
		want := adviceOnSite(sc)
		if want.Short != urgent {
			continue
		}
		tried = true
		got := adviceOnSite(editFurther(sc, func(in *Input) {
			probe := in.Target
			in.Target = func(slot uint32) control.Target {
				x := probe(slot)
				x.HTTPStatus = http.StatusTooManyRequests
				return x
			}
		}))
		if !slices.Equal(got.Commands, want.Commands) || !strings.Contains(got.Short, "Exempt the name servers") {
			t.Errorf("%s: got %q with %q, want an exemption with %q", sc.name, got.Short, got.Commands, want.Commands)
		}
	}
	if !tried {
		t.Errorf("no scene advises %q, want at least one", urgent)
	}
}

// Regression: a report counted as a good probe for 30 seconds after the nodes had failed again.
func TestOverdueReportIsNoGoodProbe(t *testing.T) {
	blind := borrowing(t, twoApps("pppp", true), func(string) bool { return true })
	for age, want := range map[time.Duration]control.Level{time.Second: control.LevelWarning, 20 * time.Second: control.LevelCritical} {
		sc := editFurther(blind, func(in *Input) {
			for _, reports := range in.Reports {
				reports["prober"] = DrainReport{NextMillis: 1000, At: in.Now.Add(-age)}
			}
		})
		if got := sc.overview(t).Incidents[0].Level; got != want {
			t.Errorf("with reports that are %s old, the level is %s, want %s", age, got, want)
		}
	}
}

func editFurther(sc scene, edit func(*Input)) scene {
	before := sc.edit
	sc.edit = func(in *Input) {
		if before != nil {
			before(in)
		}
		edit(in)
	}
	return sc
}
