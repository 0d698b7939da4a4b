package secondary

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
)

// consumerOfVacantZone starts a consumer whose primary lists a zone that it cannot serve yet.
func consumerOfVacantZone(t *testing.T) (f *follower, p *supplier, apex wire.Domain) {
	f, p, apex = consumerOfOneZone(t)
	p.vacant = true
	f.suppliers = []*supplier{p}
	return f, p, apex
}

func (f *follower) expectRefreshWarnings(want int) {
	f.t.Helper()
	if got := strings.Count(f.log.String(), "event=refresh-failed"); got != want {
		f.t.Errorf("refresh-failed was logged %d times, want %d:\n%s", got, want, &f.log)
	}
}

// Regression: the catalog listed a new zone while the primary still checked its DNSSEC keys, and the secondary warned.
func TestNewZoneThatPrimaryStillPreparesIsNoWarning(t *testing.T) {
	for _, primaries := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			f, p, apex := consumerOfVacantZone(t)
			defer f.stop()
			second := *p
			second.at = netip.MustParseAddrPort("192.0.2.2:53")
			f.suppliers = append(f.suppliers, &second)
			cfg := *f.Settings.Config()
			cfg.Catalog.Consume = []config.Secondary{{Zone: "one.", Primaries: slices.Concat(p.from(), second.from())[:primaries]}}
			if err := f.Reconfigure(&cfg); err != nil {
				t.Fatal(err)
			}
			f.pass(8 * time.Second)
			p.vacant = false
			f.pass(time.Minute)
			if f.Publisher.Serving(apex) == nil {
				t.Error("the zone is not served")
			}
			f.expectRefreshWarnings(0)
		})
	}
}

func TestNewZoneThatStaysUnavailableIsWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _, _ := consumerOfVacantZone(t)
		defer f.stop()
		f.pass(time.Second)
		if !slices.ContainsFunc(f.Problems(time.Now()), func(p problem.Problem) bool {
			return p.Code == problem.NotTransferred && strings.Contains(p.Text, "SERVFAIL")
		}) {
			t.Errorf("the problems are %v, want one with the primary's error", f.Problems(time.Now()))
		}
		f.pass(15 * time.Second)
		f.expectRefreshWarnings(1)
		f.pass(time.Hour)
		f.expectRefreshWarnings(1)
	})
}

func TestServedZoneThatBecomesUnavailableIsWarningAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, p, apex := consumerOfOneZone(t)
		defer f.stop()
		f.suppliers = []*supplier{p}
		f.pass(time.Minute)
		p.vacant = true
		if err := f.refresher.Retransfer(apex, true); err != nil {
			t.Fatal(err)
		}
		f.pass(time.Second)
		f.expectRefreshWarnings(1)
	})
}
