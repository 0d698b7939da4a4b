package prepublish

import (
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/settings"
	"geodns/internal/zonestore"
)

const private = "zone: {example: {query-allow: [10.0.0.0/8]}}\n"

func newClosing(t *testing.T, settings string) *edit {
	return &edit{t: t, level: "strict", database: smallDatabase(t), before: tree{"example.zone": zoneTop}, settings: settings}
}

// reconfigure reloads the configuration with other settings, which the gate must let pass.
func (r *rig) reconfigure(e *edit, text string) {
	e.settings = text
	cfg := e.load(e.install(e.before))
	zones, invalid := settings.NewZones(cfg, nil)
	reloaded, held := r.judge.ReviewConfig(cfg)
	must(r.t, invalid, held)
	r.Settings.Set(cfg, zones)
	r.Publisher.Programs.ApplyAccess()
	r.loadFiles(e.before)
	reloaded()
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
			r.reconfigure(e, "")
			time.Sleep(after)
			r.reconfigure(e, private)
			r.requireOutcome(after.String()+" after the launch", want)
			if first, second := r.judge.AnnounceClosed(), r.judge.AnnounceClosed(); len(first) != 1 || len(second) != 0 {
				t.Errorf("two reloads print %q and %q, want one line in the first", first, second)
			}
		})
	}
}

func TestClosingByCarriedList(t *testing.T) {
	carrying := newClosing(t, private).start(false).Publisher.Serving(wire.Domain(apex))
	for name, c := range map[string]struct {
		isNew, justOpened, pulls bool
		want                     outcome
	}{
		"public zone":      {want: warned},
		"pulled in time":   {pulls: true, want: accepted},
		"new zone":         {isNew: true, want: accepted},
		"reverted opening": {justOpened: true, want: accepted},
	} {
		e := newClosing(t, "")
		if c.justOpened {
			e.settings = private
		}
		r := e.start(false)
		synctest.Test(t, func(*testing.T) {
			r.reconfigure(e, "")
			if c.isNew {
				r.Publisher.Vacate(wire.Domain(apex))
			}
			r.Publisher.Install(carrying, nil, zonestore.FromTransfer, "ns2", nil)
			time.Sleep(9 * time.Minute)
			r.requireOutcome(name+", after nine minutes", accepted)
			r.judge.Accept() // a confirmation of something else
			if c.pulls {
				r.reconfigure(e, private)
			}
			time.Sleep(time.Minute)
			r.requireOutcome(name+", after ten minutes", c.want)
		})
	}
}

func TestConfirmedRollbackRaisesNothingLater(t *testing.T) {
	e := newClosing(t, private)
	r := e.start(false)
	closed := r.Publisher.Serving(wire.Domain(apex))
	synctest.Test(t, func(*testing.T) {
		r.reconfigure(e, "")
		time.Sleep(25 * time.Hour)
		must(t, r.rollBack(zone.Diff(r.Publisher.Serving(wire.Domain(apex)), closed), true))
		time.Sleep(10 * time.Minute)
		r.requireOutcome("ten minutes after the rollback", accepted)
	})
}
