package offline

import (
	"maps"
	"slices"
	"strings"

	"geodns/internal/analyze/check"
	"geodns/internal/base/humanize"
	"geodns/internal/config"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/settings"
)

// excluded reports the secondaries from which private zones are kept. That is right for a provider, so it is only a note,
// unless the secondary gets no zone at all.
func (c *configCheck) excluded(cfg *config.Config, zones []check.Summary) {
	kept := findExcluded(cfg, zones)
	for _, to := range slices.Sorted(maps.Keys(kept)) {
		if len(kept[to]) < len(zones) || cfg.HasSecondaries() {
			c.notes = append(c.notes, "the secondary "+to+" gets no copy of these private zones: "+humanize.List(kept[to], humanize.MaxListed)+
				"; if it needs them, list it under transfer in the entries that have query-allow")
			continue
		}
		line, column := config.Position(c.config, "transfer")
		c.warn(line, column, "the secondary "+to+" gets no zone, because all zones are private, and it may not query them; "+
			`on a hidden primary, set query-allow for "*"; otherwise list the secondary in the entries that have query-allow`)
	}
}

// findExcluded returns the private zones that are kept from each address.
func findExcluded(cfg *config.Config, zones []check.Summary) map[string][]string {
	keyless := *cfg
	keyless.Keys = nil // their secrets may be absent
	current, err := settings.New(&keyless)
	if err != nil {
		return nil // the grants' own check reports that
	}
	kept := map[string][]string{}
	for i := range zones {
		for _, p := range current.ListExcluded(zonefile.Apex(zones[i].Zone)) {
			if p.Prefix.IsSingleIP() { // a key's holder may be at an address that gets the zone
				kept[p.Describe()] = append(kept[p.Describe()], strings.TrimSuffix(zones[i].Zone, "."))
			}
		}
	}
	return kept
}
