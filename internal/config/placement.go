package config

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/localaddr"
)

// An entry of fleet.servers says where others reach a server. This file derives where it listens and sends from.

// Placement holds the location of each address of this server's entry.
type Placement map[netip.Addr]Place

// Place is where an address was at the start. Arrived is true while the machine has an address that was absent then.
type Place struct {
	localaddr.Location
	Arrived bool
}

func (p Place) reachable() bool { return !p.Absent || p.Arrived || len(p.Inside) > 0 }

// Sockets holds the settings that Place changes.
type Sockets struct {
	DNS              []netip.AddrPort
	Fleet, Advertise netip.AddrPort
}

// Relocated returns a copy of c that is placed again, if an address in Awaited has come or gone, or may now be delivered
// to another address. Otherwise it returns nil.
func (c *Config) Relocated(locate func(netip.Addr) localaddr.Location) *Config {
	known, moved := maps.Clone(c.Fleet.Placement), false
	for _, at := range c.Fleet.Awaited {
		was, now := known[at.Addr()], locate(at.Addr())
		gained := slices.DeleteFunc(now.Inside, func(a netip.Addr) bool { return slices.Contains(was.Inside, a) })
		arrived := !now.Absent
		if len(gained) == 0 && arrived == was.Arrived {
			continue
		}
		// A new route, such as a tunnel's, does not show that the NAT has stopped delivering to the old addresses.
		kept := slices.DeleteFunc(slices.Clone(was.Inside), func(a netip.Addr) bool { return locate(a).Absent })
		known[at.Addr()] = Place{localaddr.Location{Absent: true, Inside: append(kept, gained...)}, arrived}
		moved = true
	}
	if !moved {
		return nil
	}
	c = new(*c)
	f := &c.Fleet
	c.Listen = slices.Clone(f.Unplaced.DNS)
	f.Listen = f.Unplaced.Fleet
	f.Advertise = f.Unplaced.Advertise
	f.Awaited = nil
	c.Place(known, locate)
	return c
}

// Place adapts the listen addresses that Join has derived to this machine. A reload passes the running
// server's placement as known, so that a change of the interfaces does not ask for a restart.
func (c *Config) Place(known Placement, locate func(netip.Addr) localaddr.Location) {
	f := &c.Fleet
	self := f.Member(f.Self)
	if self == nil {
		return
	}
	f.Unplaced = Sockets{DNS: slices.Clone(c.Listen), Fleet: f.Listen, Advertise: f.Advertise}
	f.Placement = Placement{}
	for _, at := range self.Addresses() {
		where, ok := known[at.Addr()]
		if !ok {
			where.Location = locate(at.Addr())
		}
		f.Placement[at.Addr()] = where
	}
	// If no address can be reached, the network is not up. The start then fails, and is repeated.
	if !f.OwnListen && slices.ContainsFunc(slices.Collect(maps.Values(f.Placement)), Place.reachable) {
		for _, at := range self.Addresses() {
			c.listenInside(at, f.Placement[at.Addr()])
		}
	}
	behindNAT := len(f.Placement[self.Fleet.Addr()].Inside) > 0
	if behindNAT && f.Listen == self.Fleet {
		f.Listen = f.AnyAddress(self.Fleet.Port())
		f.Advertise = self.Fleet
	}
}

// listenInside adds the addresses at which traffic for an absent address arrives. The absent one stays in the
// list, because it may be assigned later.
func (c *Config) listenInside(absent netip.AddrPort, where Place) {
	if !where.Absent {
		return
	}
	c.Fleet.Awaited = append(c.Fleet.Awaited, absent)
	for _, a := range where.Inside {
		c.Listen = lists.AppendNew(c.Listen, netip.AddrPortFrom(a, absent.Port()))
	}
}

// AnyAddress returns the wildcard address of the family that the members use.
func (f *Fleet) AnyAddress(port uint16) netip.AddrPort {
	if f.Servers[0].Fleet.Addr().Is4() {
		return netip.AddrPortFrom(netip.IPv4Unspecified(), port)
	}
	return netip.AddrPortFrom(netip.IPv6Unspecified(), port)
}

// PlacementNotes explains each address of this server's entry that the machine does not have.
func (f *Fleet) PlacementNotes() (notes []string) {
	for _, at := range f.Awaited {
		note := fmt.Sprintf("%s, the address of %s, is not on this machine", at.Addr(), f.Self)
		if inside := f.Placement[at.Addr()].Inside; len(inside) > 0 {
			note += ", so the server expects NAT, and also listens on " +
				humanize.Join(lists.Strings(inside), "and") + "; without NAT, correct the address"
		} else {
			note += ", which has no route for it either; the server waits for the address or a route"
		}
		notes = append(notes, note)
	}
	return notes
}

// ListenSources returns the listen addresses that can be the source of traffic to a server, the best one
// first. Traffic to a member leaves from this server's own address, whatever comes first in "listen".
func (c *Config) ListenSources(toMember bool) Sources {
	var own, others Sources
	for a, where := range c.Fleet.Placement {
		if where.Arrived || (toMember && !where.Absent) {
			own = append(own, a)
		}
	}
	for _, at := range c.Listen {
		switch a := at.Addr().Unmap(); {
		case slices.Contains(c.Fleet.Awaited, at):
		case toMember && c.Fleet.Placement.isInside(a):
			own = append(own, a)
		default:
			others = append(others, a)
		}
	}
	if toMember && len(own) > 0 {
		return own // Sources.For would prefer a public anycast address to a private one
	}
	return append(own, others...)
}

func (p Placement) isInside(a netip.Addr) bool {
	for _, where := range p {
		if slices.Contains(where.Inside, a) {
			return true
		}
	}
	return false
}
