package overview

import (
	"strings"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
)

const day = 24 * time.Hour

// incidentOf returns the first incident of a kind in a scene.
func (sc scene) incidentOf(t *testing.T, kind string) control.Incident {
	t.Helper()
	all := sc.overview(t).Incidents
	found := where(all, func(x control.Incident) bool { return x.Kind == kind })
	if found == nil {
		t.Fatalf("%s: got the incidents %+v, want one of the kind %s", sc.name, all, kind)
	}
	return found[0]
}

// staleCopy returns an edit for a secondary zone that was last refreshed at the onset.
func staleCopy(expire time.Duration) func(*Input) {
	return func(in *Input) {
		in.Status.Problems = append(in.Status.Problems, problem.Problem{Code: problem.RefreshFailed, Text: "1 zone not refreshed"})
		in.Copies = func() []*control.TransferStatus {
			return []*control.TransferStatus{{
				Zone: "example.", Error: "timed out", FailingSince: onset(), Confirmed: onset(), Expires: onset().Add(expire),
			}}
		}
	}
}

func failingAlias(addresses ...string) func(*Input) {
	return func(in *Input) {
		target := control.AliasTarget{Target: "lb.test.", State: control.AliasFailing, Since: onset(), Addresses: addresses}
		in.Status.Aliases = &control.Aliases{Targets: []control.AliasTarget{target}}
	}
}

func TestLevels(t *testing.T) {
	const critical, warning, notice = control.LevelCritical, control.LevelWarning, control.LevelNotice
	delivers := strings.Replace(forwards, "forwards", "delivers", 1)
	for _, c := range []struct {
		scene
		kind string
		want control.Level
	}{
		{scene{name: "a lost site is still cached", down: "10.0.1.", after: time.Second}, kindSiteDown, warning},
		{scene{name: "the main MX", records: forwards, down: "10.0.1.25"}, kindNodesDown, critical},
		{scene{name: "the site of the main MX", records: forwards, down: "10.0.1.", after: time.Hour}, kindSiteDown, critical},
		{scene{name: "the backup MX", records: forwards, down: "10.0.2.25"}, kindNodesDown, notice},
		{scene{name: "the backup MX delivers", records: delivers, down: "10.0.1.25"}, kindNodesDown, warning},
		{scene{name: "a young look-up", edit: failingAlias("192.0.2.1"), after: 4 * time.Minute}, kindAliasFailing, notice},
		{scene{name: "an old look-up", edit: failingAlias("192.0.2.1"), after: 5 * time.Minute}, kindAliasFailing, warning},
		{scene{name: "a look-up without an address", edit: failingAlias()}, kindAliasFailing, warning},
		{scene{name: "a young refresh", edit: staleCopy(14 * day), after: 29 * time.Minute}, kindRefresh, notice},
		{scene{name: "over three days left", edit: staleCopy(14 * day), after: 11*day - time.Second}, kindRefresh, warning},
		{scene{name: "three days left", edit: staleCopy(14 * day), after: 11 * day}, kindRefresh, critical},
		{scene{name: "over half of a day left", edit: staleCopy(day), after: 11 * time.Hour}, kindRefresh, warning},
		{scene{name: "half of ten minutes left", edit: staleCopy(10 * time.Minute), after: 5 * time.Minute}, kindRefresh, critical},
	} {
		t.Run(c.name, func(t *testing.T) {
			if x := c.incidentOf(t, c.kind); x.Level != c.want {
				t.Errorf("%q has the level %s, want %s", x.Headline, x.Level, c.want)
			}
		})
	}
}

// The copy has the expire time that geodns init writes.
func TestExpiringCopyIsAnOutageOfItsOwn(t *testing.T) {
	for _, sc := range []scene{
		{name: "transfers fail", edit: member("ns3", "KKK")},
		{name: "the primary is lost", edit: member("ns3", "kKK", problem.PrimarySilent)},
		{name: "the primary's site is drained and off", drained: "lon", down: "10.0.1.", edit: member("ns3", "kKK", problem.PrimarySilent)},
		{name: "all other servers are lost", edit: member("ns3", "kkK", problem.PrimarySilent)},
	} {
		fault := sc.edit
		sc.after = 11 * day
		sc.edit = func(in *Input) {
			fault(in)
			staleCopy(14 * day)(in)
			in.PrimaryOf = func(wire.Domain) string { return "ns1" }
		}
		x := sc.incidentOf(t, kindRefresh)
		dated := x.Deadline.Equal(onset().Add(14*day)) && strings.Contains(x.Headline, "4 Dec 2026")
		if x.Level != control.LevelCritical || x.Cause != "" || !dated {
			t.Errorf("%s: got %+v, want a critical incident without a cause, and the deadline 4 Dec 2026", sc.name, x)
		}
	}
}
