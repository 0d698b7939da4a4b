package offline

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/analyze/check"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/settings"
)

// excluded reports the secondaries from which private zones are kept. That is right for a provider, so it is only a note,
// unless the secondary gets no zone at all.
func (c *configCheck) excluded(cfg *config.Config, zones []check.Summary) {
	keyless := *cfg
	keyless.Keys = nil // their secrets may be absent
	current, err := settings.New(&keyless)
	if err != nil {
		return // the grants' own check reports that
	}
	kept := current.ListExcluded(lists.Map(zones, func(z check.Summary) wire.Domain { return zonefile.Apex(z.Zone) }))
	for _, to := range slices.SortedFunc(maps.Keys(kept), netip.Addr.Compare) {
		if len(kept[to]) < len(zones) || cfg.HasSecondaries() {
			names := lists.Map(kept[to], func(apex wire.Domain) string { return strings.TrimSuffix(apex.String(), ".") })
			c.notes = append(c.notes, "the secondary "+to.String()+" gets no copy of these private zones: "+humanize.List(names, humanize.MaxListed)+
				"; if it needs them, list it under transfer in the entries that have query-allow")
			continue
		}
		line, column := config.Position(c.config, "transfer")
		c.warn(line, column, "the secondary "+to.String()+" gets no zone, because all zones are private, and it may not query them; "+
			`on a hidden primary, set query-allow for "*"; otherwise list the secondary in the entries that have query-allow`)
	}
}
