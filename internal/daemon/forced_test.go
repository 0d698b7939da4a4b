package daemon

import (
	"testing"
	"time"
)

// Regression: a restart or upgrade forgot geodns reload --force if the catalog had not been
// transferred yet.
func TestForcedCatalogSurvivesRestart(t *testing.T) {
	withCatalog(t, func(f *follower, relist func(string, ...string)) {
		restart := func() {
			f.stop()
			f.start(f.startConfig)
		}
		served := func(name string) bool { return f.publisher.Serving([]byte(apexOf(name))) != nil }
		relist("x", "b.")
		f.suppliers[0].dead = true
		if len(f.forceCatalogs()) != 1 {
			f.t.Fatal("the catalog was not held back")
		}
		restart()
		f.suppliers[0].dead = false
		if time.Sleep(3 * time.Hour); served("a.") || !served("b.") {
			f.t.Fatalf("the forced catalog was not applied: %q", f.rejectedCatalogReasons())
		}
		restart()
		if relist("x", "c."); !served("b.") {
			f.t.Error("the command also applied to a later version")
		}
	})
}

// Regression: if no new version followed geodns reload --force, the stored command disabled the
// limits for a version that came months later.
func TestStoredForceExpires(t *testing.T) {
	withCatalog(t, func(f *follower, relist func(string, ...string)) {
		relist("x", "b.")
		f.suppliers[0].dead = true
		if len(f.forceCatalogs()) != 1 {
			f.t.Fatal("the catalog was not held back")
		}
		f.stop()
		time.Sleep(25 * time.Hour)
		f.start(f.startConfig)
		f.suppliers[0].dead = false
		if relist("x", "c."); len(f.rejectedCatalogReasons()) != 1 {
			f.t.Error("the old command applied to a later version")
		}
	})
}
