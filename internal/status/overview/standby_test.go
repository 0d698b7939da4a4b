package overview

import (
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/internal/health"
)

// London is drained, the secondary gets the drain late, and London is switched off within the TTL.
// Regression: the status warned of cached answers even if London had been an unused standby.
func TestStandbyAfterLateDrain(t *testing.T) {
	for _, tt := range []struct {
		name, order string
		// downBefore fails before the drain, and downAfter after it. Both recover while the secondary is late.
		downBefore, downAfter string
		affected              bool
	}{
		{name: "unused standby", order: "nyc,lon"},
		{name: "the secondary fails over", order: "nyc,lon", downAfter: "nyc", affected: true},
		{name: "the secondary fails back", order: "lon,nyc", downBefore: "lon", affected: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newSimulation(t, version{serial: 1, ttl: 5, api: "policy=failover; check=web; order=" + tt.order})
			m.start()
			defer m.stop()
			lose := func(site string) {
				if site != "" {
					m.down[site] = time.Now()
					m.serve()
				}
			}
			lose(tt.downBefore)
			m.pass(time.Hour)

			m.stuck = true
			m.primary.drains = health.Drains{{Name: "lon", From: time.Now()}}
			m.publish()
			lose(tt.downAfter)
			m.pass(3 * time.Second)
			m.recoverAll()
			m.serve()
			m.pass(3 * time.Second)
			m.stuck = false
			m.pass(time.Minute)

			lose("lon")
			if cached := m.cache["lon"].After(time.Now()); cached != tt.affected {
				t.Fatalf("%s: London is cached: %t, want %t", tt.name, cached, tt.affected)
			}
			if got := m.overview().Incidents[0].Answer(control.UsersQuestion); (got.Short != "No.") != tt.affected {
				t.Errorf("%s: got %q, want users affected: %t", tt.name, got.Short+" "+got.Long, tt.affected)
			}
		})
	}
}
