package offline

import (
	"slices"

	"geodns/internal/analyze/check"
	"geodns/internal/config"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/settings"
	"geodns/internal/transfer/notify"
)

// findUnreached returns the secondaries of the top-level transfer from which all zones are kept, because they are private.
func findUnreached(cfg *config.Config, zones []check.Summary) (list []string) {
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
			list = append(list, p.Addr.Addr().String())
		}
	}
	for _, p := range current.Zones().All.Allow { // the address of a peer with a key is known only from transfer.notify
		gets := func(z check.Summary) bool {
			apex := zonefile.Apex(z.Zone)
			return current.Reaches([]byte(apex), current.Access(apex).Access, p.Prefix.Addr(), "")
		}
		if p.Prefix.IsSingleIP() && !slices.Contains(list, p.Prefix.Addr().String()) && !slices.ContainsFunc(zones, gets) {
			list = append(list, p.Prefix.Addr().String())
		}
	}
	return list
}
