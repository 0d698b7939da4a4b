package offline

import (
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/settings"
)

// excluded reports the secondaries from which private zones are kept. That is right for a provider, so it is only a note,
// unless clients would miss the zones there.
func (c *configCheck) excluded(cfg *config.Config, zones map[wire.Domain]*zone.Zone) {
	if len(cfg.StarvedPeers()) > 0 {
		return // that is an error of the configuration
	}
	keyless := *cfg
	keyless.Keys = nil // their secrets may be absent
	current, err := settings.New(&keyless)
	if err != nil {
		return // the grants' own check reports that
	}
	for _, x := range current.ListExcluded(zones) {
		if x.IsMissed() && x.IsListed {
			line, column := config.Position(c.config, "transfer")
			c.warn(line, column, x.String())
		} else {
			c.notes = append(c.notes, x.String())
		}
	}
}
