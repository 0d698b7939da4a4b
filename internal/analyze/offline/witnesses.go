package offline

import (
	"geodns/internal/analyze/check"
	"geodns/internal/config"
)

// witnessesOf returns check.Options.Witnesses for a configuration.
func witnessesOf(cfg *config.Config) *check.Witnesses {
	sites := map[string]bool{}
	for _, m := range cfg.Fleet.Servers {
		sites[m.Site] = true
	}
	return &check.Witnesses{HasAnchors: len(cfg.Anchors) > 0, Sites: len(sites)}
}
