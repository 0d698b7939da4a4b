// Package live owns geodns diff @SERVER: it compares zone files with a running name server, without a transfer.
//
// A server does not list its names, so names.go and export.go choose what to ask, client.go asks, and
// compare.go tells the differences that belong to a move from the others.
//
// Invariant: a question without an authoritative response is a gap, and never counts as an empty answer.
package live

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/analyze/forecast"
	"geodns/internal/analyze/review"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Diff is a review.Diff whose old side is a server. Its JSON fields may be added but not changed.
type Diff struct {
	review.Diff
	Server Coverage `json:"server"`
}

// Coverage describes what a server was asked.
type Coverage struct {
	Address netip.AddrPort `json:"address"`
	// Zones lists the zones that were compared, and Names counts the names in them that were.
	Zones []string `json:"zones"`
	Names int      `json:"names"`
	// Notes describes the differences that belong to a move, and do not count. It also explains some that do.
	Notes []string `json:"notes"`
	// Warnings lists those of geodns check about the exports. They do not count either.
	Warnings []string `json:"warnings"`
}

// Options configures Compare.
type Options struct {
	// Addresses lists those of one server. The first that responds is used.
	Addresses []netip.AddrPort
	// Files holds all zones, and Zones those of them that are compared. Zones must not be empty.
	Files *forecast.Model
	Zones []*zone.Zone
	// Exports lists the paths of zone files that show what the provider has. MaxSize limits each, in octets.
	Exports []string
	MaxSize int64
	// Progress, if not nil, is called after each name, by one goroutine at a time. Answers can raise the total.
	Progress func(zone string, asked, total int)
	// IsUnsigned, if not nil, reports whether a configuration is known, and does not sign a zone.
	IsUnsigned func(zone string) bool
	// LookUp returns the addresses of an ALIAS target outside the files.
	LookUp func(ctx context.Context, host string) ([]netip.Addr, error)
}

// Compare returns how the files differ from a server. It fails if no zone can be compared.
func Compare(ctx context.Context, o Options) (*Diff, error) {
	d := &Diff{
		Diff:   review.Diff{Zones: []review.ZoneDiff{}, Names: []review.NameDiff{}, WeighedBy: string(forecast.ByUsers)},
		Server: Coverage{Notes: []string{}, Warnings: []string{}},
	}
	// Parents come first, because their delegations explain why the server lacks a child.
	o.Zones = slices.SortedFunc(slices.Values(o.Zones), func(a, b *zone.Zone) int { return wire.CompareNames(a.Apex(), b.Apex()) })
	exported := newExports()
	for _, path := range o.Exports {
		if err := exported.readFile(path, &o, d); err != nil {
			return nil, err
		}
	}
	server, err := connect(ctx, o.Addresses, o.Zones[0].Apex())
	if err != nil {
		return nil, err
	}
	defer server.close()
	d.Server.Address = server.address

	var signed []string
	delegated := map[string][]wire.RR{}
	for _, file := range o.Zones {
		apex := string(file.Apex())
		if servers, ok := delegated[apex]; ok {
			d.skipDelegated(file, servers)
			continue
		}
		if err := server.checkAuthority(ctx, apex); err != nil {
			d.Gaps.Add(humanize.Skipped, "cannot compare %s with %s: %v", nameText(apex), server.address, err)
			continue
		}
		// Unlike the file, the served zone has the addresses of its ALIAS records.
		c := comparison{Options: &o, diff: d, zone: o.Files.ZoneOf(apex).Zone, exported: exported}
		if !file.Signed() && c.compareKeys(ctx, server) {
			signed = append(signed, nameText(apex))
		}
		c.askServer(ctx, server)
		c.undoProxy()
		c.report(ctx)
		for name, r := range c.replies {
			if r.cut == name {
				delegated[name] = ofType(r.records, wire.TypeNS)
			}
		}
	}
	if d.Server.Zones == nil {
		return nil, errors.New(strings.Join(humanize.Top(lists.Map(d.Gaps, func(g humanize.Gap) string { return g.Text })), "\n"))
	}
	if signed != nil { // it comes first, because the list may be cut short
		d.Server.Notes = slices.Insert(d.Server.Notes, 0, "the server signs "+humanize.List(signed, humanize.MaxListed)+" with DNSSEC; "+
			"if geodns answers without the keys, resolvers reject the domain, so first follow docs/dnssec.md#move-a-signed-zone-here")
	}
	return d, nil
}

// skipDelegated reports a zone that the server delegates with the NS records in servers. Unless the zone has already moved,
// its file will replace records that were not compared.
func (d *Diff) skipDelegated(z *zone.Zone, servers []wire.RR) {
	name := wire.NameString(z.Apex())
	own := z.Set(z.Apex(), wire.TypeNS).AppendTo(nil, z.Apex())
	if others := without(servers, own); len(others) > 0 {
		d.Gaps.Add(humanize.Skipped,
			"cannot compare %s, which is delegated to %s; compare its file with that server, and specify only the other files here",
			name, wire.NameString(others[0].Data))
		return
	}
	d.notef("%s is already delegated away from the server, so only its delegation is compared", name)
}

func (d *Diff) notef(format string, args ...any) {
	d.Server.Notes = append(d.Server.Notes, fmt.Sprintf(format, args...))
}

func nameText(name string) string { return wire.NameString([]byte(name)) }

func sortedNames[T any](byName map[string]T) []string {
	return slices.SortedFunc(maps.Keys(byName), func(a, b string) int { return wire.CompareNames([]byte(a), []byte(b)) })
}
