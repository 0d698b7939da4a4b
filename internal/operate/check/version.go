package check

import (
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
	"geodns/internal/steer/positions"
)

// Names returns the errors in the records of some names in a compiled zone. The names are in lower-case wire
// form. Each finding has its name in place of a file.
func Names(z *zone.Zone, names []string) (found []zonefile.Finding) {
	c := &checker{o: &Options{NoWarnings: true}, z: newZoneData(""), counts: map[string]int{}}
	c.z.apex, c.z.zone = z.Apex(), z
	for _, name := range names {
		c.z.copyName([]byte(name))
	}
	asked := len(c.z.names)
	for r := range c.z.all(wire.TypeNS) {
		c.z.copyName(lowered(c.z.data(r))) // glue
	}
	c.z.markCuts()
	for i := range asked {
		n := &c.cur
		n.load(c.z, nameID(i+1))
		if len(n.owner) == len(z.Apex()) {
			c.apexNode.load(c.z, n.id)
			c.nameServers()
		}
		c.checkName(n)
		for _, f := range c.found {
			f.Pos.File = text(n.owner)
			found = append(found, f)
		}
		c.found = nil
		clear(c.counts)
	}
	return found
}

// copyName adds a name's records from the compiled zone, once.
func (z *zoneData) copyName(name []byte) {
	if !wire.Below(name, z.apex) || z.find(name) != 0 {
		return
	}
	for _, rr := range RecordsAt(z.zone, name) {
		_ = z.add(&rr, zonefile.Pos{}) // they fit into a zone
	}
}

// RecordsAt returns the records of a name in z.
func RecordsAt(z *zone.Zone, name []byte) (list []wire.RR) {
	if n, ok := z.Find(name); ok {
		for it := n.All(); it.Next(); {
			list = it.Set.AppendTo(list, name)
		}
	}
	return list
}

// Entries returns the errors about checks whose use= names none of the known entries.
func Entries(p *steer.Program, known map[string]bool) []zonefile.Finding {
	c := &checker{o: &Options{}, z: &zoneData{apex: p.Zone().Apex()}, places: positions.In(""), counts: map[string]int{}}
	c.entries(p, known)
	return c.found
}
