package overview

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/internal/status/cacheexpiry"
)

// lagging returns a cache tracker for which ns3 never confirms a version. silent is zero if ns3 still responds.
func lagging(silent time.Time) *cacheexpiry.Tracker {
	return cacheexpiry.New(nil, func(string, time.Time) (time.Time, netip.AddrPort) {
		return silent, netip.MustParseAddrPort("10.0.3.53:53")
	})
}

// Regression: while a secondary was silent, the old answers always expired one TTL from now.
func TestExpiryPassesWithSilentSecondary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := scene{records: threeNameServers, down: "10.0.2.", after: time.Minute, edit: func(in *Input) {
			reporting("ns1", "KKk")(in)
			in.Meter.CacheTracker = lagging(onset())
		}}.input(t)
		in.Meter.CacheTracker.Update()
		time.Sleep(time.Hour)
		in.Now = time.Now()
		x := Incidents(in)[0]
		if got := x.Answer(control.UsersQuestion); x.Level != control.LevelWarning || got.Short != "Unknown." {
			t.Errorf("the level is %s and the users' answer is %+v, want a warning and Unknown", x.Level, got)
		}
		for _, r := range OutageReports(in) {
			if r.CachedMillis > 0 {
				t.Errorf("the report is %+v, want expired answers", r)
			}
		}
	})
}

func TestReportNamesLateSecondary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := scene{down: "10.0.2.", after: time.Hour, edit: func(in *Input) { in.Meter.CacheTracker = lagging(time.Time{}) }}.input(t)
		for _, r := range OutageReports(in) {
			if !r.Lagging {
				t.Errorf("the report is %+v, want Lagging", r)
			}
		}
	})
}

// Regression: the primary ignored the other servers' reports, and a report counted for 30 s after its last renewal.
func TestServersReadReportsAlike(t *testing.T) {
	for _, c := range []struct {
		name   string
		report DrainReport
		age    time.Duration
		level  control.Level
		want   string
	}{
		{"expired", DrainReport{CachedMillis: -3_600_000}, 0, control.LevelWarning, "Not any more."},
		{"cached", DrainReport{CachedMillis: 20_000}, 0, control.LevelWarning, "Some, until 03:14:20 UTC."},
		{"needed", DrainReport{Needed: true, NextMillis: 2000}, time.Second, control.LevelCritical, "Yes, some. The name server ns3 still"},
		{"not renewed", DrainReport{Needed: true, NextMillis: 2000}, 9 * time.Second, control.LevelWarning, "Unknown. The name server ns3 sent"},
		{"without a time of renewal", DrainReport{Needed: true}, 9 * time.Second, control.LevelCritical, "Yes, some."},
		{"lagging", DrainReport{CachedMillis: 20_000, Lagging: true}, 0, control.LevelWarning, "Some, until 03:14:20 UTC or later."},
	} {
		for _, self := range []string{"ns1", "ns2"} {
			x := scene{records: threeNameServers, down: "10.0.2.", after: time.Hour, edit: func(in *Input) {
				reporting(self, "KKK")(in)
				for _, reports := range in.Reports {
					c.report.At, c.report.Serves = in.Now.Add(-c.age), reports["ns3"].Serves
					reports["ns3"] = c.report
				}
			}}.overview(t).Incidents[0]
			a := x.Answer(control.UsersQuestion)
			if got := a.Short + " " + a.Long; x.Level != c.level || !strings.HasPrefix(got, c.want) {
				t.Errorf("%s, on %s: got %s and %q, want %s and %q", c.name, self, x.Level, got, c.level, c.want)
			}
		}
	}
}
