package admin

import (
	"errors"
	"fmt"
	"slices"

	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health"
	"geodns/internal/steer/conditions"
)

// lostZoneWarning names no zone, because a token may not be allowed to see the status.
const lostZoneWarning = "store corruption has taken a zone out of service here, and the command does not reach that zone on any server; " +
	"recover it as geodns status says, then repeat the command"

// missesLostZone reports whether a command for one zone, or for all if zone is "", covers one that has lost updates.
func (sc *steeringCommands) missesLostZone(zone string) bool {
	if zone == "" {
		return sc.Store.AnyLost()
	}
	return sc.Store.Lost(zonefile.Apex(zone)) != nil
}

// explainLostZone adds lostZoneWarning to an error that a lost zone may have caused.
func (sc *steeringCommands) explainLostZone(zone string, err error) error {
	if err == nil || !sc.missesLostZone(zone) {
		return err
	}
	return fmt.Errorf("%s (without that zone: %w)", lostZoneWarning, err)
}

// warnOfLostZone adds lostZoneWarning to the outcome of a drain or undrain, if it applies.
func (sc *steeringCommands) warnOfLostZone(zone string, r control.DrainResult, err error) (control.DrainResult, error) {
	if sc.missesLostZone(zone) {
		r.Withheld = append(r.Withheld, lostZoneWarning)
	}
	return r, sc.explainLostZone(zone, err)
}

// refuseFutileUndrain returns an error if a member's undrain can only be meant for a lost zone. The other servers
// would keep the drain, and so would the next primary.
func (sc *steeringCommands) refuseFutileUndrain(o control.UndrainRequest, name string) error {
	if len(sc.Settings.Config().Fleet.Servers) < 2 || !sc.missesLostZone(o.Zone) {
		return nil
	}
	out, err := sc.Conditions.UndrainAs(conditions.Caller{Token: o.Token, OwnOnly: o.OwnOnly}, o.Zone, name, true, o.Owners...)
	places := sc.Conditions.Places()
	if err != nil || slices.ContainsFunc(out.Drains, func(d health.Drain) bool { return sc.nodes.matchesAny(places, &d) }) {
		return nil // the command itself reports the error
	}
	return errors.New("nothing was changed: " + lostZoneWarning)
}
