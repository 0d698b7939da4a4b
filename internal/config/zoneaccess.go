package config

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"

	"github.com/goccy/go-yaml/ast"

	"geodns/internal/base/problem"
	"geodns/internal/dns/wire"
)

// ZoneTransfer holds the peers that a zone has in addition to those of the "transfer" section. Its
// fields are as in Transfer.
type ZoneTransfer struct {
	Allow    []Peer
	Notify   []Target
	NotifyNS bool
}

// zoneAccess returns the fields of a zone's entry that decide who may read it. A key without a value
// is an empty list: removing the last network must not make a zone public.
func zoneAccess(n ast.Node, z *Zone) []field {
	if hasKey(n, "transfer") {
		z.Transfer = ZoneTransfer{}
	}
	if hasKey(n, "query-allow") {
		z.Private = true
		z.QueryAllow = nil
		z.Exempt = false
	}
	return []field{
		section("transfer", peers("allow", &z.Transfer.Allow), notifyTargets("notify", &z.Transfer.Notify, &z.Transfer.NotifyNS)),
		networks("query-allow", &z.QueryAllow, `[10.0.0.0/8, "fd00::/8"]`).then(func(*reader, string, ast.Node) {
			has := func(prefix string) bool { return slices.Contains(z.QueryAllow, netip.MustParsePrefix(prefix)) }
			if has("0.0.0.0/0") && has("::/0") {
				z.Private = false
				z.QueryAllow = nil
				z.Exempt = true
			}
		}),
	}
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

// PublicChildren warns of the served zones that lie below a private zone, but have no query-allow.
func (c *Config) PublicChildren(served iter.Seq[wire.Domain]) (list []problem.Problem) {
	if !slices.ContainsFunc(c.ZoneList, func(z Zone) bool { return z.Private }) {
		return nil
	}
	for apex := range served {
		name := apex.String()
		if own := c.SettingsOf(name); own.Private || own.Exempt || name == c.Catalog.Produce || name == c.Fleet.Catalog {
			continue
		}
		for wire.Labels([]byte(apex)) > 1 { // a private root zone says nothing about the others
			apex = apex.Parent()
			if above := c.ZoneOf(apex.String()); above != nil && above.Exempt {
				break
			} else if above != nil && above.Private {
				list = append(list, problem.Problem{
					Code: problem.ChildZonePublic, Zone: name,
					Text:   fmt.Sprintf("zone %s is public, although %s above it is private", name, above.Name),
					Remedy: fmt.Sprintf(`set query-allow for it or for "*.%s"; to keep it public, list [0.0.0.0/0, "::/0"]`, above.Name),
				})
				break
			}
		}
	}
	return problem.Arrange(list)
}
