package config

import (
	"net/netip"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/netlist"
)

// If "*" is private, the peers of the top-level transfer get no zone. A hidden primary needs the opposite, so the
// operator must say which is meant. Nothing here decides who gets a zone.

// StarvedRemedy is the remedy for Config.StarvedPeers.
const StarvedRemedy = `on a hidden primary, copy the top-level transfer under "*", beside query-allow; ` +
	`to take all zones from the peers that may not query them, write "transfer: {}" there`

// StarvedPeers returns the peers of the top-level transfer that are not known to get any zone, unless "*" says that this is meant.
func (c *Config) StarvedPeers() []Peer {
	all := c.SettingsOf("*.")
	isOpen := func(z Zone) bool {
		return z.Name != c.Catalog.Produce && (!z.Private || netlist.HasWholeFamily(z.QueryAllow))
	}
	if !all.Private || all.hasTransfer || slices.ContainsFunc(c.ZoneList, isOpen) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(c.Transfer.Allow), func(p Peer) bool {
		isListed := slices.ContainsFunc(c.ZoneList, func(z Zone) bool { return z.hasList && z.Trusted.lists(p) })
		networks := c.Transfer.locate(p)
		mayQuery := networks != nil && netlist.Includes(all.QueryAllow, networks...)
		return isListed || mayQuery || c.Fleet.IsMemberKey(p.Key)
	})
}

// DescribeStarved names StarvedPeers, or returns "" if there are none.
func (c *Config) DescribeStarved() string {
	peers := c.StarvedPeers()
	if len(peers) == 0 {
		return ""
	}
	names := humanize.List(lists.Map(peers, Peer.Name), humanize.MaxListed)
	if !c.SurelyStarves() {
		return `"*" makes all zones private, so ` + names + " in the top-level transfer gets them only from an address that may query them"
	}
	return "the top-level transfer sends no zone to " + names + `, because "*" makes all zones private`
}

// SurelyStarves reports whether the address of one of the StarvedPeers is known. The others may be allowed to query.
func (c *Config) SurelyStarves() bool {
	return slices.ContainsFunc(c.StarvedPeers(), func(p Peer) bool { return c.Transfer.locate(p) != nil })
}

// StarvesOnPurpose reports whether "*" is private, and has an empty transfer.
func (c *Config) StarvesOnPurpose() bool {
	all := c.SettingsOf("*.")
	return all.Private && all.hasTransfer && len(all.Trusted.Allow) == 0
}

// checkStarved lets a server start, because its secondaries then keep their copies, and its own clients their answers.
func (r *reader) checkStarved(c *Config) {
	if text := c.DescribeStarved(); text != "" {
		r.warnKey("transfer.allow", "%s; %s", text, StarvedRemedy)
		r.warnings[len(r.warnings)-1].Unusable = true
	}
}

// maxPeerName leaves room for the mark that a version stores with a peer's name.
const maxPeerName = 250

// Name returns a peer's key or address, as the settings have it.
func (p Peer) Name() string {
	switch {
	case p.Key != "":
		return humanize.Clip(keyPrefix+p.Key, maxPeerName, "...")
	case p.Prefix.IsSingleIP():
		return p.Prefix.Addr().String()
	}
	return p.Prefix.String()
}

// locate returns the addresses that a peer may have, or nil if the settings do not tell.
func (t *Transfer) locate(p Peer) (networks []netip.Prefix) {
	if p.Key == "" {
		return []netip.Prefix{p.Prefix}
	}
	if t.NotifyNS {
		return nil
	}
	for _, to := range t.Notify {
		addr := to.Addr.Addr().Unmap()
		needsKey := !slices.ContainsFunc(t.Allow, func(other Peer) bool { return other.Prefix.Contains(addr) })
		if to.Key == p.Key || (to.Key == "" && needsKey) {
			networks = append(networks, netip.PrefixFrom(addr, addr.BitLen()))
		}
	}
	return networks
}
