package overview

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
)

// primaryTrouble says why a command on the primary of these zones may not reach this server, as in
// "the primary ns1 is silent". It returns "" if no reason is known.
func (fv *fleetView) primaryTrouble(zones ...string) string {
	if fv.copies == nil {
		fv.copies = map[string]*control.TransferStatus{}
		for _, c := range fv.Copies() {
			fv.copies[c.Zone] = c
		}
	}
	for _, zone := range zones {
		c := fv.copies[zone]
		if c == nil {
			continue
		}
		if name := fv.silentServer(c.Primary); name != "" {
			return "the primary " + name + " is silent"
		}
		if c.Lost || c.Error != "" {
			return "the primary is unreachable, or does not supply " + short(zone)
		}
	}
	return ""
}

// silentServer returns the name of the fleet's server on the host of a DNS address, if none there is heard.
func (fv *fleetView) silentServer(address string) (name string) {
	at, err := netip.ParseAddrPort(address)
	if err != nil || fv.Status.Fleet == nil {
		return ""
	}
	for _, x := range fv.Status.Fleet.Servers {
		if own, err := netip.ParseAddrPort(x.Address); err != nil || own.Addr() != at.Addr() {
			continue
		}
		if !slices.Contains(x.Problems, control.FleetSilent) {
			return ""
		}
		name = x.Name
	}
	return name
}

// adviser knows on which server a command belongs, and what to check before it.
type adviser struct {
	*Input
	fleet *fleetView
}

// onEach returns the command line for a command that acts on each server where it is run, and never follows the primary.
func (ad *adviser) onEach() control.CLI {
	cli := ad.CLI
	cli.Local = ad.Status.Role.LocalFlags() != nil
	return cli
}

// here is like onEach, for this server only.
func (ad *adviser) here() control.CLI {
	if r := ad.Status.Role; r != nil && r.Primary == r.Self {
		return ad.CLI
	}
	return ad.onEach()
}

// cliFor returns the command line for the server that owns a drain, and words that say which it is.
func (ad *adviser) cliFor(d *control.Drain) (cli control.CLI, on string) {
	if !d.Primary {
		return ad.here(), ""
	}
	if trouble := ad.fleet.primaryTrouble(d.Zone); trouble != "" && ad.Status.Role != nil {
		return control.OnPrimary(), " on the primary once there is one (" + trouble + ")"
	} else if trouble != "" {
		return control.OnPrimary(), " on the primary once it is back (" + trouble + ")"
	}
	return control.OnPrimary(), ad.onPrimary(d.Zone)
}

// cliToDrain is like cliFor, for a new drain. Without fleet.servers, that can do without the primary.
func (ad *adviser) cliToDrain(x *site) (cli control.CLI, on string) {
	if r := ad.Status.Role; !x.Secondary && r != nil {
		return ad.here(), " here, on " + r.Self
	} else if !x.Secondary {
		return ad.here(), ""
	}
	if ad.fleet.needsPromotion(x) {
		_, cli = ad.nextPrimary()
		return cli, ""
	}
	zones := slices.Sorted(maps.Keys(x.zones))
	if trouble := ad.fleet.primaryTrouble(zones...); trouble != "" {
		return ad.onEach(), " here and on each other name server, because " + trouble
	}
	return control.OnPrimary(), ad.onPrimary(zones...)
}

// needsPromotion reports whether a site's zones come from the primary of fleet.servers, and no server hears it.
func (fv *fleetView) needsPromotion(x *site) bool {
	r := fv.Status.Role
	primaryUnheard := r != nil && r.Term != 0 && !r.Heard && len(r.HeardBy) == 0
	if !x.Secondary || !primaryUnheard || fv.PrimaryOf == nil {
		return false
	}
	for zone := range x.zones {
		if fv.PrimaryOf([]byte(zonefile.Apex(zone))) != "" {
			return true
		}
	}
	return false
}

// promoteFirst puts the promotion before the drain in fix. A drain on a secondary would outlast the next primary's undrain.
func promoteFirst(s *survey, fix *control.Advice) {
	if r := s.Status.Role; r.Takeover != nil {
		fix.Long = strings.TrimSuffix(fix.Long, ":") + ". The primary " + r.Primary + " is silent. Run this on the server that takes over:"
		return
	}
	next, cli := s.adviser.nextPrimary()
	fix.Long = strings.TrimSuffix(fix.Long, ":") + ". The primary " + s.Status.Role.Primary + " is silent. " +
		cmp.Or(cutOffWarning(s), s.adviser.outsideWarning()) + unreadyWarning(s.Status.Role, next) +
		"Unless the primary will be back in minutes, first promote " + next + ". Run both commands on " + next + ":"
	fix.Commands = slices.Insert(fix.Commands, 0, cli.Command("promote"))
}
