package overview

import (
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
)

func rowOf(o control.Overview, label string) string {
	i := slices.IndexFunc(o.Sites, func(s control.SiteView) bool { return s.Label == label })
	return o.Sites[i].Drain.Long + " " + strings.Join(o.Sites[i].Drain.Commands, "\n")
}

// Regression: a secondary sent the operator to the primary for its own drain, and extended the drain of one zone for all zones.
func TestCommandsOfASecondary(t *testing.T) {
	for _, tt := range []struct {
		name              string
		primary, allZones bool
		row, extend       string
	}{
		{"its own drain", false, false, "run this: geodns undrain lon --zone example", "geodns drain lon --zone example --for"},
		{"the primary's, of one zone", true, false, "run this on the primary: geodns undrain lon", "geodns drain lon --zone example --for"},
		{"the primary's, of all zones", true, true, "run this on the primary: geodns undrain lon", "geodns drain lon --for"},
	} {
		o := scene{drained: "lon", after: time.Minute, edit: func(in *Input) {
			in.Snapshot.Zones.Get([]byte(simApex)).Steering.Copy = true
			d := &in.Status.Nodes.Drains[0]
			d.Zone, d.Primary, d.AllZones = "example.", tt.primary, tt.allZones
		}}.overview(t)
		if got := rowOf(o, "lon"); !strings.HasSuffix(got, tt.row) {
			t.Errorf("%s: the site's row says %q, want %q", tt.name, got, tt.row)
		}
		if got := o.Incidents[0].Answer(control.TodoQuestion).Commands[0]; !strings.HasPrefix(got, tt.extend) {
			t.Errorf("%s: the command to extend it is %q, want %q", tt.name, got, tt.extend)
		}
	}
}

func TestSiteThatClientsAreConfinedTo(t *testing.T) {
	const records = `eu._map TXT "v=map1; continent=EU; order=lon; only=yes"
gdpr A 10.0.1.1
gdpr A 10.0.2.1
gdpr._steer TXT "v=steer2; policy=nearest; map=eu; check=web"
`
	o := scene{records: records}.overview(t)
	if got := rowOf(o, "lon"); !strings.Contains(got, "needs --force, because some clients of gdpr.example") {
		t.Errorf("London's row says %q, want it to name what needs the site", got)
	}
	if got := rowOf(o, "nyc"); !strings.HasSuffix(got, "geodns drain nyc --for 1h") {
		t.Errorf("New York's row says %q, want a plain drain", got)
	}
}

// Regression: it seemed that all names had left the site.
func TestMovedTrafficNamesWhatMoved(t *testing.T) {
	const records = `@ MX 10 mx1
@ MX 10 mx2
mx1 A 10.0.1.1
mx2 A 10.0.2.1
_steer TXT "v=steer2; type=MX; check=web"
`
	o := scene{records: records, down: "10.0.1.1", after: time.Hour}.overview(t)
	const want = "Some traffic of London now goes to New York. That affects mail to example."
	if got := o.Incidents[0].Answer(control.DoneQuestion).Long; !strings.HasPrefix(got, want) {
		t.Errorf("the incident says %q, want %q", got, want)
	}
}

// Regression: the page's countdown ended a second before the time in the headline.
func TestIncidentEndsAsItsHeadlineSays(t *testing.T) {
	x := scene{down: "10.0.1.", after: 10 * time.Second, edit: func(in *Input) {
		time.Sleep(300 * time.Millisecond)
	}}.overview(t).Incidents[0]
	if want := "until " + x.Until.UTC().Format(time.TimeOnly); !strings.Contains(x.Headline, want) {
		t.Errorf("the headline is %q, want %q", x.Headline, want)
	}
}
