package secondary

import (
	"fmt"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// overlaps finds catalog members that are not transferred, because they have a local file, would
// override names in a parent zone from another source, or would erase a removed zone's updates.
type overlaps struct {
	sec    *Secondary
	taken  map[wire.Domain]bool // configured zones, by name
	owners map[wire.Domain]catalog.Owner
	order  map[wire.Domain]int // each catalog's index in the configuration; the lowest wins
	// found lists members that would override other zones, and hidden lists those with a local
	// file. Both are keyed by catalog.
	found, hidden map[wire.Domain][]string
	erasing       map[wire.Domain][]string // see wouldErase
}

func (sec *Secondary) newOverlaps(cfg *config.Config, taken map[wire.Domain]bool, owners map[wire.Domain]catalog.Owner) *overlaps {
	o := &overlaps{
		sec: sec, taken: taken, owners: owners, order: map[wire.Domain]int{}, found: map[wire.Domain][]string{}, hidden: map[wire.Domain][]string{},
		erasing: map[wire.Domain][]string{},
	}
	for i, from := range cfg.Catalog.Consume {
		o.order[zonefile.Apex(from.Zone)] = i
	}
	return o
}

// refuses reports whether a catalog member must not be served. A member is only allowed if its
// closest parent zone (local, configured or from an earlier catalog) delegates it to this server.
func (o *overlaps) refuses(name wire.Domain) bool {
	by := o.owners[name].Catalog
	for above := name; len(above) > 1; {
		above = above.Parent()
		other, member := o.owners[above]
		if !o.taken[above] && !o.sec.isLocal(o.sec.Settings.Config(), above) &&
			(!member || o.order[other.Catalog] >= o.order[by]) {
			continue
		}
		if o.sec.delegatesHere(above, []byte(name)) {
			return false
		}
		o.found[by] = append(o.found[by], name.String()+" in "+above.String())
		return true
	}
	return false
}

// wouldErase reports whether a catalog member must wait, because its first transfer would replace updates that exist only
// in the store. The members' catalog never waits: their zone was removed on purpose, and Members.Preserve keeps a copy.
func (o *overlaps) wouldErase(cfg *config.Config, name wire.Domain) bool {
	by := o.owners[name].Catalog
	if !o.sec.hasRemovedUpdates(name) || by == zonefile.Apex(cfg.Fleet.Catalog) && cfg.Fleet.Self != "" {
		return false
	}
	o.sec.mu.Lock()
	defer o.sec.mu.Unlock()
	if version, ok := o.sec.catalogs[by].mayReplace[name]; ok && version.Equal(o.sec.newestAt(name)) {
		return false
	}
	o.erasing[by] = append(o.erasing[by], name.String())
	return true
}

// hasRemovedUpdates reports whether the store has a removed local zone with changes that its file lacked.
func (sec *Secondary) hasRemovedUpdates(apex wire.Domain) bool {
	return sec.store.WasRemoved(apex) && !sec.storedCopy(apex) && sec.Publisher.Storage.DiffersFromFile(apex)
}

// newestAt returns when the newest stored version of a zone was made.
func (sec *Secondary) newestAt(apex wire.Domain) time.Time {
	z, _ := sec.store.DB.Zone(apex) // hasRemovedUpdates has just read it
	return z.Newest.At
}

// allowReplacements lets a catalog's current members replace removed zones, and returns those that do so. The caller holds sec.mu.
func (sec *Secondary) allowReplacements(c *catalog.Catalog) (names []string) {
	allowed := map[wire.Domain]time.Time{}
	for _, m := range c.Members {
		if sec.hasRemovedUpdates(m.Name) {
			allowed[m.Name] = sec.newestAt(m.Name)
			names = append(names, m.Name.String())
		}
	}
	sec.edit(c.Apex, func(c *consumed) { c.mayReplace = allowed })
	return names
}

// trustFirstCatalog lets the first version of a consumed catalog replace removed zones, because the operator has just
// configured that catalog. It ignores other zones.
func (sec *Secondary) trustFirstCatalog(z *zone.Zone) {
	if !sec.Settings.Config().Consumes(wire.NameString(z.Apex())) || sec.lastCatalog(z.Domain()) != nil {
		return
	}
	if c, _ := catalog.Members(z); c != nil {
		sec.mu.Lock()
		defer sec.mu.Unlock()
		sec.allowReplacements(c)
	}
}

// forceReplacements transfers the members that wouldErase holds, and returns a message for each catalog that has any.
func (sec *Secondary) forceReplacements() (messages []string) {
	sec.mu.Lock()
	defer sec.mu.Unlock()
	for _, c := range sec.catalogs {
		if c.last == nil {
			continue
		}
		if names := sec.allowReplacements(c.last); len(names) > 0 {
			messages = append(messages, "these catalog members now replace removed local zones: "+humanize.List(names, humanize.MaxListed))
			sec.Refresh()
		}
	}
	return messages
}

// delegatesHere reports whether a zone delegates a name to one of its own name servers.
func (sec *Secondary) delegatesHere(apex wire.Domain, name []byte) bool {
	var n wire.Name
	s := sec.Snapshot.Load().Zones.Named(apex)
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
	force := o.sec.Settings.Config().Mistakes().ForceHere()
	for i, kind := range [...]struct {
		found                 map[wire.Domain][]string
		code                  problem.Code
		text, remedy, command string
	}{
		{
			o.found, problem.CatalogMembersRefused,
			"catalog members are not served: they would override names in zones from another source",
			"configure them as secondary zones, or delegate them to one of the parent zone's name servers and run geodns reload",
			"geodns reload",
		},
		{
			o.hidden, problem.CatalogMembersShadowed, "catalog members are served from local files, not from their primaries",
			"if this server used to be their primary, remove their files from " + o.sec.Settings.Start.Zones, "",
		},
		{
			o.erasing, problem.CatalogMembersRefused,
			"catalog members are not served: they would overwrite the stored dynamic updates of removed local zones with the same names",
			"if that is intended, run " + force, force,
		},
	} {
		for apex := range o.order {
			name := apex.String()
			zones := humanize.List(kind.found[apex], humanize.MaxListed)
			var warning problem.Problem
			if zones != "" {
				text := fmt.Sprintf("%s: %s (catalog %s)", kind.text, zones, name)
				warning = problem.Problem{Code: kind.code, Zone: name, Text: text, Remedy: kind.remedy, Command: kind.command}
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
