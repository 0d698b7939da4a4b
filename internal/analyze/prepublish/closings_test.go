package prepublish

import (
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/settings"
)

const private = "zone: {example: {query-allow: [10.0.0.0/8]}}\n"

func newClosing(t *testing.T, settings string) *edit {
	return &edit{t: t, level: "strict", database: smallDatabase(t), before: tree{"example.zone": zoneTop}, settings: settings}
}

// reconfigure reloads the configuration with other settings.
func (r *rig) reconfigure(e *edit, text string, force bool) {
	e.settings = text
	cfg := e.load(e.install(e.before))
	zones, err := settings.NewZones(cfg, nil)
	must(r.t, err)
	r.Settings.Set(cfg, zones)
	r.Publisher.Programs.ApplyAccess()
	results, err := r.Dir.Scan(zonedir.ScanOptions{All: true, Force: force})
	must(r.t, err)
	if x := &results[0]; x.Zone != nil {
		r.Publisher.Publish([]publish.Change{x.Change()})
	}
}

func (r *rig) requirePublic(when string, want bool) {
	r.t.Helper()
	if got := r.Snapshot.Load().Zones.Named(wire.Domain(apex)).Access.IsPublic(); got != want {
		r.t.Errorf("%s, the zone is public: %t, want %t", when, got, want)
	}
}

func (r *rig) requireOutcome(when string, want outcome) {
	r.t.Helper()
	if got := r.served(); got != want {
		r.t.Errorf("%s, the closing is %s %v, want it %s", when, got, r.judge.Problems(), want)
	}
}

func TestClosingOfLaunchedZone(t *testing.T) {
	for after, want := range map[time.Duration]outcome{23 * time.Hour: accepted, 25 * time.Hour: warned} {
		e := newClosing(t, private)
		r := e.start(false)
		synctest.Test(t, func(*testing.T) {
			r.reconfigure(e, "", false)
			r.requirePublic("before the confirmation", false)
			r.reconfigure(e, "", true)
			time.Sleep(after)
			r.reconfigure(e, private, false)
			r.requirePublic(after.String()+" after the launch", false)
			r.requireOutcome(after.String()+" after the launch", want)
			if first, second := r.judge.AnnounceClosed(), r.judge.AnnounceClosed(); len(first) != 1 || len(second) != 0 {
				t.Errorf("two reloads print %q and %q, want one line in the first", first, second)
			}
		})
	}
}

func TestRevertedClosingWaitsOnlyAfterADay(t *testing.T) {
	for after, reopens := range map[time.Duration]bool{23 * time.Hour: true, 25 * time.Hour: false} {
		e := newClosing(t, "")
		r := e.start(false)
		synctest.Test(t, func(*testing.T) {
			r.reconfigure(e, private, false)
			r.requirePublic("before the confirmation", true)
			r.reconfigure(e, private, true)
			r.requirePublic("after the confirmation", false)
			time.Sleep(after)
			r.reconfigure(e, "", false)
			r.requirePublic(after.String()+" after the closing", reopens)
		})
	}
}

func TestConfirmedRollbackRaisesNothing(t *testing.T) {
	e := newClosing(t, private)
	r := e.start(false)
	closed := r.Publisher.Serving(wire.Domain(apex))
	synctest.Test(t, func(*testing.T) {
		r.reconfigure(e, "", true)
		time.Sleep(25 * time.Hour)
		must(t, r.rollBack(zone.Diff(r.Publisher.Serving(wire.Domain(apex)), closed), true))
		r.requireOutcome("after the rollback", accepted)
	})
}
