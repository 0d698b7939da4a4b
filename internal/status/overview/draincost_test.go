package overview

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"geodns/internal/control"
)

// Regression: during a drain of many zones, each survey for the log or the fleet worked out advice that only the status shows.
func TestRepeatedSurveysOfADrainCostLittle(t *testing.T) {
	const zones = 200
	const text = `$ORIGIN z%d.test.
$TTL 30
@ SOA ns.example. h 1 1 1 1 1
@ NS ns.example.
@ NS ns.other.test.
lon._site TXT "v=site1; net=10.0.1.0/24; at=51.5,0"
nyc._site TXT "v=site1; net=10.0.2.0/24; at=40.7,-74"
www A 10.0.1.1
www A 10.0.2.1
www._steer TXT "v=steer2; check=none"
`
	drainAll := func(in *Input) {
		for i := range zones {
			z := compile(t, fmt.Sprintf(text, i))
			z.Steering.Drained = []uint64{1 << z.Steering.SiteUnit(0)}
			serve(in, z)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		in := scene{drained: "lon", after: time.Minute, edit: drainAll}.input(t)
		for _, x := range []struct {
			reader string
			survey func()
			budget float64
		}{
			{"the log", func() { new(Routine).Observe(*in) }, 65},
			{"the fleet", func() { SurveyDrains(in) }, 30},
		} {
			if n := testing.AllocsPerRun(2, x.survey) / zones; n > x.budget {
				t.Errorf("a survey for %s makes %.0f allocations per zone, want at most %v", x.reader, n, x.budget)
			}
		}
	})
}

func TestLogGetsTheSameIncidentsAsNotifications(t *testing.T) {
	isOmitted := func(a control.Advice) bool { return a.Question == control.SwitchOffQuestion }
	for _, sc := range scenes(t) {
		synctest.Test(t, func(t *testing.T) {
			in := sc.input(t)
			got, _ := new(Routine).Observe(*in)
			want := new(Routine).FindIncidents(*in)
			for i := range want {
				want[i].Advice = slices.DeleteFunc(slices.Clone(want[i].Advice), isOmitted)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("%s: the incidents differ (-want +got):\n%s", sc.name, diff)
			}
		})
	}
}
