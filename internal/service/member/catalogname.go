package member

import (
	"cmp"

	"geodns/internal/config"
)

// Members pull a change of catalog.produce at different times. Each follows the catalog that the primary's
// configuration names, so that it gets new zones and can be the standby meanwhile.

// nextCatalog returns the name of the catalog that this server should follow, or "" if it need not change.
func (m *Member) nextCatalog() string {
	f := fleetOf(m.Settings)
	if !f.Follows() || f.Primary == f.Self {
		return ""
	}
	report, heard := topicRole.ByServer(m.Fleet)[f.Primary]
	if !heard {
		return ""
	}
	name := cmp.Or(report.Catalog, config.MembersCatalog)
	if name == f.Catalog {
		return ""
	}
	return name
}

// followCatalogName switches to the primary's catalog.
func (m *Member) followCatalogName() {
	if m.nextCatalog() == "" {
		return
	}
	tr := m.transition
	tr.Files.Lock()
	defer tr.Files.Unlock()
	name := m.nextCatalog() // the role may have changed
	if name == "" {
		return
	}
	cfg := *m.Settings.Config()
	cfg.Fleet.Catalog = name
	if err := tr.Server.Apply(cfg.As(cfg.Fleet.Primary, false)); err != nil {
		m.Log.Error("cannot apply catalog zones", "event", "catalog-apply-failed", "error", err)
	}
	tr.Secondary.DropLeaving(false)
}
