package secondary

import (
	"fmt"

	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// overlaps finds catalog members that are not transferred, because they have a local file or would
// override names in a parent zone from another source.
type overlaps struct {
	sec    *Secondary
	taken  map[string]bool // configured zones, by name
	owners map[string]catalog.Owner
	order  map[string]int // each catalog's index in the configuration; the lowest wins
	// found lists members that would override other zones, and hidden lists those with a local
	// file. Both are keyed by catalog.
	found, hidden map[string][]string
}

func (sec *Secondary) newOverlaps(cfg *config.Config, taken map[string]bool, owners map[string]catalog.Owner) *overlaps {
	o := &overlaps{
		sec: sec, taken: taken, owners: owners, order: map[string]int{}, found: map[string][]string{}, hidden: map[string][]string{},
	}
	for i, from := range cfg.Catalog.Consume {
		o.order[zonefile.Apex(from.Zone)] = i
	}
	return o
}

// refuses reports whether a catalog member must not be served. A member is only allowed if its
// closest parent zone (local, configured or from an earlier catalog) delegates it to this server.
func (o *overlaps) refuses(name string) bool {
	by := o.owners[name].Catalog
	for above := name; len(above) > 1; {
		above = above[1+int(above[0]):]
		other, member := o.owners[above]
		if text := wire.NameString([]byte(above)); !o.taken[text] && !o.sec.isLocal(o.sec.Settings.Config(), text) &&
			(!member || o.order[other.Catalog] >= o.order[by]) {
			continue
		}
		if o.sec.delegatesHere([]byte(above), []byte(name)) {
			return false
		}
		o.found[by] = append(o.found[by], wire.NameString([]byte(name))+" in "+wire.NameString([]byte(above)))
		return true
	}
	return false
}

// delegatesHere reports whether a zone delegates a name to one of its own name servers.
func (sec *Secondary) delegatesHere(apex, name []byte) bool {
	var n wire.Name
	s := sec.World.Load().Zones.Get(apex)
	if s == nil || s.Zone == nil || !n.Set(name) {
		return false
	}
	m := s.Zone.Lookup(&n)
	if m.Kind != zone.Cut {
		return false
	}
	own, _ := s.Zone.ApexNode().Set(wire.TypeNS)
	servers, _ := m.Node.Set(wire.TypeNS)
	for server := range wire.Records(servers.Records) {
		for mine := range wire.Records(own.Records) {
			if wire.SameData(wire.TypeNS, server, mine) {
				return true
			}
		}
	}
	return false
}

// logChanged records the skipped members for status, and logs them if they changed.
func (o *overlaps) logChanged() {
	for i, kind := range [...]struct {
		found        map[string][]string
		code         problem.Code
		text, remedy string
	}{
		{
			o.found, problem.CatalogMembersRefused,
			"catalog members are not served: they would override names in zones from another source",
			"configure them as secondary zones, or delegate them to one of the parent zone's name servers and run geodns reload",
		},
		{
			o.hidden, problem.CatalogMembersShadowed, "catalog members are served from local files, not from their primaries",
			"if this server used to be their primary, remove their files from " + o.sec.Settings.Start.Zones,
		},
	} {
		for apex := range o.order {
			name := wire.NameString([]byte(apex))
			zones := plain.List(kind.found[apex], plain.MaxListed)
			var warning problem.Problem
			if zones != "" {
				text := fmt.Sprintf("%s: %s (catalog %s)", kind.text, zones, name)
				warning = problem.Problem{Code: kind.code, Zone: name, Text: text, Remedy: kind.remedy}
			}
			o.sec.mu.Lock()
			before := o.sec.catalogs[apex].skipped[i]
			o.sec.edit(apex, func(c *consumed) { c.skipped[i] = warning })
			o.sec.mu.Unlock()
			if zones != "" && warning != before {
				o.sec.Log.Warn(kind.text, "event", string(kind.code), "catalog", name, "zones", zones, "remedy", kind.remedy)
			}
		}
	}
}
