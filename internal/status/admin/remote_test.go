package admin

import (
	"testing"

	"geodns/internal/cluster/role"
	"geodns/internal/config"
	"geodns/internal/service/settings"
	"geodns/internal/status/api"
)

// A primary that steps down has its new role before its new configuration. A drain accepted in between
// would be lost.
func TestNoCommandsWhileSteppingDown(t *testing.T) {
	cfg, err := config.Parse("geodns.yaml", nil)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Fleet.Self, cfg.Fleet.Primary, cfg.Fleet.Leads = "ns1", "ns1", true
	current, err := settings.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	rc := &roleCommands{Settings: current}
	for phase, want := range map[role.Phase]string{
		role.Starting: "", role.Writing: "", role.HandingOver: api.NoPrimary, role.Following: api.NoPrimary, role.Gathering: api.NoPrimary,
	} {
		current.SetRole(role.State{Phase: phase})
		if got := rc.OwnPrimary(); got != want {
			t.Errorf("%s: the primary is %q, want %q", phase, got, want)
		}
	}
}
