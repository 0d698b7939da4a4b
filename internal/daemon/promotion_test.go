package daemon

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/internal/control"
)

// Drains and active failover steps survive when a secondary is promoted by a reload or restart,
// and are replicated from the new primary, so that clients are not sent back to the failed site.
func TestPromotionKeepsCommands(t *testing.T) {
	for _, how := range []string{"reload", "restart", "restore"} {
		t.Run(how, func(t *testing.T) {
			x := newStage(t, startInProcess)
			defer x.close()
			x.start()
			z := x.zones["copied"]
			x.awaitCopy(z)
			x.changePrimary(z, 4) // this version has a failover
			x.drainAtPrimary(z, 0)
			var text strings.Builder
			if err := x.control().Export(x.ctx, z.name, control.ExportRequest{}, &text); err != nil {
				t.Fatal(err)
			}
			if how == "restart" {
				x.server.stop()
			}
			z.copied = false
			x.configure()
			if how == "restore" {
				_, _ = x.control().Reload(x.ctx, true) // the restore fails if the removal is still held
				if _, err := x.control().Restore(x.ctx, z.name, control.RestoreRequest{}); err != nil {
					t.Fatalf("cannot restore the zone: %v\n%s", err, x.server.said())
				}
			} else {
				x.write(filepath.Join(x.dir, "zones", z.fileName()), text.String())
			}
			if how == "restart" {
				x.start()
			} else {
				x.reload()
			}
			if !x.drained(z.name) {
				t.Error("the site is no longer drained", x.server.said())
			}
			x.await("the drain in the zone", func() bool {
				for _, rr := range x.transfer(z.name) {
					if strings.HasPrefix(rr.Header().Name, "lon._state.") {
						return true
					}
				}
				return false
			})
			if _, err := x.control().Undrain(x.ctx, control.UndrainRequest{Name: "lon", Zone: z.name}); err != nil {
				t.Error(err)
			}
			st, err := x.control().Status(x.ctx, true)
			if err != nil || !slices.ContainsFunc(st.Nodes.Sides, func(s control.FailoverState) bool { return s.Name == "db."+z.name && s.Step == "nyc" }) {
				t.Errorf("nyc no longer serves: %v, %+v", err, st.Nodes.Sides)
			}
			if x.problem != "" {
				t.Errorf("an act failed: %s", x.problem)
			}
		})
	}
}
