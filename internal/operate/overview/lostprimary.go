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
func (s *survey) primaryTrouble(zones ...string) string {
	if s.copies == nil {
		s.copies = map[string]*control.TransferStatus{}
		for _, c := range s.Copies() {
			s.copies[c.Zone] = c
		}
	}
	for _, zone := range zones {
		c := s.copies[zone]
		if c == nil {
			continue
		}
		if name := s.silentServer(c.Primary); name != "" {
			return "the primary " + name + " is silent"
		}
		if c.Lost || c.Error != "" {
			return "the primary is unreachable, or does not supply " + short(zone)
		}
	}
	return ""
}

// silentServer returns the name of the fleet's server on the host of a DNS address, if none there is heard.
func (s *survey) silentServer(address string) (name string) {
	at, err := netip.ParseAddrPort(address)
	if err != nil || s.Status.Fleet == nil {
		return ""
	}
	for _, x := range s.Status.Fleet.Servers {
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

// onEach returns the command line for a command that acts on each server where it is run, and never follows the primary.
func (s *survey) onEach() control.CLI {
	cli := s.CLI
	cli.Local = s.Status.Role.LocalFlags() != nil
	return cli
}

// here is like onEach, for this server only.
func (s *survey) here() control.CLI {
	if r := s.Status.Role; r != nil && r.Primary == r.Self {
		return s.CLI
	}
	return s.onEach()
}

// cliFor returns the command line for the server that owns a drain, and words that say which it is.
func cliFor(s *survey, d *control.Drain) (cli control.CLI, on string) {
	if !d.Primary {
		return s.here(), ""
	}
	if trouble := s.primaryTrouble(d.Zone); trouble != "" && s.Status.Role != nil {
		return control.OnPrimary(), " on the primary once there is one (" + trouble + ")"
	} else if trouble != "" {
		return control.OnPrimary(), " on the primary once it is back (" + trouble + ")"
	}
	return control.OnPrimary(), s.onPrimary(d.Zone)
}

// cliToDrain is like cliFor, for a new drain. Without fleet.servers, that can do without the primary.
func cliToDrain(s *survey, x *site) (cli control.CLI, on string) {
	if r := s.Status.Role; !x.Secondary && r != nil {
		return s.here(), " here, on " + r.Self
	} else if !x.Secondary {
		return s.here(), ""
	}
	if s.needsPromotion(x) {
		_, cli = s.nextPrimary()
		return cli, ""
	}
	zones := slices.Sorted(maps.Keys(x.zones))
	if trouble := s.primaryTrouble(zones...); trouble != "" {
		return s.onEach(), " here and on each other name server, because " + trouble
	}
	return control.OnPrimary(), s.onPrimary(zones...)
}

// needsPromotion reports whether a site's zones come from the primary of fleet.servers, and no server hears it.
func (s *survey) needsPromotion(x *site) bool {
	r := s.Status.Role
	primaryUnheard := r != nil && r.Term != 0 && !r.Heard && len(r.HeardBy) == 0
	if !x.Secondary || !primaryUnheard || s.PrimaryOf == nil {
		return false
	}
	for zone := range x.zones {
		if s.PrimaryOf([]byte(zonefile.Apex(zone))) != "" {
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
	next, cli := s.nextPrimary()
	fix.Long = strings.TrimSuffix(fix.Long, ":") + ". The primary " + s.Status.Role.Primary + " is silent. " +
		cmp.Or(cutOffWarning(s), s.outsideWarning()) + unreadyWarning(s.Status.Role, next) +
		"Unless the primary will be back in minutes, first promote " + next + ". Run both commands on " + next + ":"
	fix.Commands = slices.Insert(fix.Commands, 0, cli.Command("promote"))
}
