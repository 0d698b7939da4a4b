package config

import (
	"cmp"
	"iter"
	"os"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// Secondaries returns the zones in "secondary", followed by the consumed catalogs.
func (c *Config) Secondaries() []Secondary { return slices.Concat(c.Secondary, c.Catalog.Consume) }

// HasSecondaries reports whether any zone comes from a primary.
func (c *Config) HasSecondaries() bool { return len(c.Secondary)+len(c.Catalog.Consume) > 0 }

// Consumes reports whether the named zone is a consumed catalog.
func (c *Config) Consumes(name string) bool {
	return slices.ContainsFunc(c.Catalog.Consume, func(s Secondary) bool { return s.Zone == name })
}

// ServerName returns the name that identifies this server in failover decisions.
func (c *Config) ServerName() string {
	host, _ := os.Hostname()
	return cmp.Or(c.Fleet.Self, strings.TrimSpace(c.Identity.IDServer), host)
}

// FileNames maps explicitly configured file names to their zones.
func (c *Config) FileNames() map[string]string {
	names := map[string]string{}
	for i := range c.ZoneList {
		if z := &c.ZoneList[i]; z.File != "" {
			names[z.File] = z.Name
		}
	}
	return names
}

// Unserved is the warning for an entry in the "zone" section that matches no zone.
const Unserved = "no such zone is served, so the entry has no effect; check the zone name"

// UnservedZones returns the entries in the "zone" section that have no effect. It returns none if
// catalogs are consumed, because they may add any zone.
func (c *Config) UnservedZones(served iter.Seq[wire.Domain]) (list []Zone) {
	if len(c.Catalog.Consume) > 0 || len(c.ZoneList) == 0 {
		return nil
	}
	unmatched := map[string]bool{} // by name in wire form
	private := map[string]bool{}   // such an entry also gives its list to the zones below it
	for _, z := range c.ZoneList {
		unmatched[string(zonefile.Apex(z.Name))] = !z.Implied
		private[string(zonefile.Apex(z.Name))] = z.HasPrivateList()
	}
	if c.Catalog.Produce != "" { // no wildcard covers it
		delete(unmatched, string(zonefile.Apex(c.Catalog.Produce)))
	}
	match := func(apex []byte) {
		delete(unmatched, string(apex))
		delete(unmatched, "\x01*\x00") // "*" covers the root zone, too
		for len(apex) > 1 {
			apex = apex[1+apex[0]:]
			delete(unmatched, "\x01*"+string(apex))
			if private[string(apex)] {
				delete(unmatched, string(apex))
			}
		}
	}
	for i := range c.Secondary {
		match([]byte(zonefile.Apex(c.Secondary[i].Zone)))
	}
	for apex := range served {
		match([]byte(apex))
		if len(unmatched) == 0 {
			break
		}
	}
	for _, z := range c.ZoneList {
		if unmatched[string(zonefile.Apex(z.Name))] {
			list = append(list, z)
		}
	}
	return list
}
