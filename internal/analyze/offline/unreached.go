package offline

import (
	"net/netip"
	"slices"

	"geodns/internal/analyze/check"
	"geodns/internal/config"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/settings"
	"geodns/internal/transfer/notify"
)

// findUnreached returns the secondaries of the top-level transfer.notify from which all zones are kept, because they are private.
func findUnreached(cfg *config.Config, zones []check.Summary) (list []netip.AddrPort) {
	if len(zones) == 0 || cfg.HasSecondaries() || cfg.HidesAllZones() {
		return nil
	}
	keyless := *cfg
	keyless.Keys = nil // their secrets may be absent
	current, err := settings.New(&keyless)
	if err != nil {
		return nil // the grants' own check reports that
	}
	for _, p := range current.Zones().All.Notify {
		gets := func(z check.Summary) bool {
			return slices.ContainsFunc(current.Notified(zonefile.Apex(z.Zone), nil), func(o notify.Peer) bool { return o.Addr == p.Addr })
		}
		if !slices.ContainsFunc(zones, gets) {
			list = append(list, p.Addr)
		}
	}
	return list
}
