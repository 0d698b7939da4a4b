package config

import (
	"net/netip"
	"slices"

	"github.com/goccy/go-yaml/ast"

	"geodns/internal/base/lists"
	"geodns/internal/base/netlist"
)

// ZoneTransfer holds the peers that a zone has in addition to those of the "transfer" section. Its
// fields are as in Transfer.
type ZoneTransfer struct {
	Allow    []Peer
	Notify   []Target
	NotifyNS bool
}

func (t ZoneTransfer) lists(p Peer) bool {
	return slices.ContainsFunc(t.Allow, func(listed Peer) bool { return listed.Prefix == p.Prefix && listed.Key == p.Key })
}

// zoneAccess returns the fields of a zone's entry that decide who may read it. A key without a value
// is an empty list: removing the last network must not make a zone public.
func zoneAccess(n ast.Node, z *Zone) []field {
	if hasKey(n, "transfer") || hasKey(n, "query-allow") { // either key replaces the trusted peers
		z.widerPeers = slices.Concat(z.widerPeers, z.Trusted.Allow)
	}
	if hasKey(n, "transfer") {
		z.Transfer, z.hasTransfer = ZoneTransfer{}, true
	}
	if hasKey(n, "query-allow") {
		z.hasList = true
		z.Private = true
		z.QueryAllow = nil
	}
	return []field{
		section("transfer", peers("allow", &z.Transfer.Allow), notifyTargets("notify", &z.Transfer.Notify, &z.Transfer.NotifyNS)),
		networks("query-allow", &z.QueryAllow, `[10.0.0.0/8, "fd00::/8"]`).then(func(*reader, string, ast.Node) {
			has := func(prefix string) bool { return slices.Contains(z.QueryAllow, netip.MustParsePrefix(prefix)) }
			if has("0.0.0.0/0") && has("::/0") {
				z.Private = false
				z.QueryAllow = nil
			}
		}),
	}
}

// inheritAccess makes z the wildcard below a zone that has its own query-allow. A public zone passes nothing on,
// because it may be the one exception below a private entry.
func (z *Zone) inheritAccess(wildcard string, parent Zone) {
	if parent.Private {
		z.Name = wildcard
		z.Implied = true
		z.Private = true
		z.QueryAllow = parent.QueryAllow
		z.Trusted = parent.Trusted
		z.widerPeers = parent.widerPeers
	}
}

// noteTrusted sets z.Trusted, once the entry n has been read.
func (z *Zone) noteTrusted(n ast.Node) {
	switch {
	case z.Private && hasKey(n, "transfer"):
		z.Trusted = z.Transfer
	case hasKey(n, "query-allow"):
		z.Trusted = ZoneTransfer{}
	}
}

// HasPrivateList reports whether an entry has a query-allow of its own that makes zones private.
func (z Zone) HasPrivateList() bool { return z.Private && z.hasList }

// WiderPeers returns the trusted peers of the wider entries whose query-allow or transfer a zone replaces.
func (z *Zone) WiderPeers() []Peer { return z.widerPeers }

// OmittedPeers returns the WiderPeers that a private zone is kept from.
func (z *Zone) OmittedPeers() []Peer {
	return lists.Filter(z.widerPeers, func(p Peer) bool {
		mayQuery := p.Key == "" && netlist.Includes(z.QueryAllow, p.Prefix)
		return !mayQuery && !z.Trusted.lists(p)
	})
}

// RepeatedPeers returns the WiderPeers that a private zone's entry lists again.
func (z *Zone) RepeatedPeers() []Peer { return lists.Filter(z.widerPeers, z.Trusted.lists) }

// InheritedPeers returns the peers that get a private zone under the query-allow of a wider entry, as on a hidden primary.
func (z *Zone) InheritedPeers() []Peer {
	_, isWildcard := z.Wildcard()
	if len(z.widerPeers) > 0 || (z.hasList && !isWildcard) {
		return nil
	}
	return z.Trusted.Allow
}

// AllTransfers returns the "transfer" section together with the peers of every zone.
func (c *Config) AllTransfers() *Transfer {
	t := c.Transfer
	t.Allow, t.Notify = slices.Clone(t.Allow), slices.Clone(t.Notify)
	for i := range c.ZoneList {
		own := &c.ZoneList[i].Transfer
		t.Allow = append(t.Allow, own.Allow...)
		t.Notify = append(t.Notify, own.Notify...)
		t.NotifyNS = t.NotifyNS || own.NotifyNS
	}
	return &t
}

// DroppedSecondaries returns the entries of "secondary" whose zones next does not configure.
func (c *Config) DroppedSecondaries(next *Config) []Secondary {
	kept := map[string]bool{next.Catalog.Produce: true}
	for _, s := range next.Secondaries() {
		kept[s.Zone] = true
	}
	return slices.DeleteFunc(slices.Clone(c.Secondary), func(s Secondary) bool { return kept[s.Zone] })
}
