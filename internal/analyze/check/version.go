package check

import (
	"slices"

	"geodns/internal/base/riskychange"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/spf"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
	"geodns/internal/steer/sourcepos"
)

// ZoneFinder returns the served zone that is closest to a lower-case name, or nil.
type ZoneFinder func(name []byte) *zone.Zone

// Names returns the flaws in the records of some names in a compiled zone, which is served among others. The names
// are in lower-case wire form. Only Signing, Fleet, Listen, Policy, IsFromUpdate and Access of the options are used.
func Names(z *zone.Zone, names []string, others ZoneFinder, o *Options) []riskychange.Flaw {
	c := servedChecker(z, o)
	zs := &zoneSet{o: o, zones: map[wire.Domain]*checker{z.Domain(): c}, served: others}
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
		zs.servedName(c, n)
		clear(c.counts) // a flaw must not depend on which other names are asked for
	}
	return c.flaws()
}

// SteeringFinder returns a served zone with the addresses of its aliases, and its steering or nil.
type SteeringFinder func(apex wire.Domain) (*zone.Zone, *steer.Program)

// Mail returns the harm that steering and broken SPF records do to the mail of some names in served zones. It asks for a zone's
// steering only if an MX or SPF record leads there. Only MayAdd, IsCopy, IsFromUpdate and Access of the options are used.
func Mail(names []string, zones ZoneFinder, steering SteeringFinder, o *Options) (list []riskychange.Flaw) {
	zs := &zoneSet{o: o, zones: map[wire.Domain]*checker{}}
	zs.served = func(name []byte) *zone.Zone {
		z := zones(name)
		if z != nil && zs.zones[z.Domain()] == nil {
			expanded, program := steering(z.Domain())
			c := servedChecker(expanded, nil)
			c.zone, c.steering.program = expanded, program
			zs.zones[z.Domain()] = c
		}
		return z
	}
	for _, name := range names {
		domain := []byte(name)
		z := zones(domain)
		if z == nil {
			continue
		}
		for data := range wire.Records(z.Set(domain, wire.TypeMX).Records) {
			bounces := zs.bounceFlaws(domain, lowered(wire.Target(wire.TypeMX, data)))
			if bounces != nil && !o.isFromUpdate(z.Apex(), wire.RR{Owner: domain, Type: wire.TypeMX, Data: data}) {
				list = append(list, bounces...)
			}
		}
		if spf.Select(z.Set(domain, wire.TypeTXT).Records) == nil {
			continue
		}
		if rec := zs.findSPF(domain); rec != nil {
			faults, read := zs.findFaults(rec)
			list = append(list, brokenFlaws(domain, slices.DeleteFunc(faults, zs.isFaultOfUpdate), read)...)
			senders := zs.senderFlaws(domain, rec)
			if !slices.ContainsFunc(senders, riskychange.Flaw.Exists) || !zs.isFromUpdate(rec) {
				list = append(list, senders...)
			}
		}
	}
	return list
}

func servedChecker(z *zone.Zone, o *Options) *checker {
	c := &checker{o: o, z: newZoneData(""), counts: map[string]int{}}
	c.z.apex = z.Apex()
	c.z.zone = z
	return c
}

// servedZoneOf is zoneOf in a running server.
func (zs *zoneSet) servedZoneOf(name []byte) *checker {
	z := zs.served(lowered(name))
	if z == nil {
		return nil
	}
	if zs.zones[z.Domain()] == nil {
		zs.zones[z.Domain()] = servedChecker(z, nil) // it gets no findings
	}
	return zs.zones[z.Domain()]
}

// servedName applies those rules across zones that can find a flaw to one name.
func (zs *zoneSet) servedName(c *checker, n *node) {
	if n.hidden {
		return
	}
	for r := range c.z.of(n.id, wire.TypeNS, wire.TypeMX, wire.TypeSRV) {
		zs.target(c, r)
	}
	if !n.cut || n.get(wire.TypeDS) == nil || dnssec.Generated(c.z.zone, n.owner, wire.TypeDS) {
		return
	}
	if z := zs.served(n.owner); z != nil && len(z.Apex()) == len(n.owner) {
		child := servedChecker(z, c.o)
		child.z.copyName(z.Apex())
		child.apexNode.load(child.z, child.z.find(z.Apex()))
		zs.sameKeys(c, child, n.id)
	}
}

// copyName adds a name's records from the compiled zone, once.
func (z *zoneData) copyName(name []byte) {
	if !wire.Below(name, z.apex) || z.find(name) != 0 {
		return
	}
	for _, rr := range RecordsAt(z.zone, name) {
		_ = z.add(&rr, zonefile.Pos{Line: len(z.records)}) // they fit into a zone; the line tells their findings apart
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

// Entries returns the flaws of checks whose use= names none of the known entries.
func Entries(p *steer.Program, known map[string]bool) []riskychange.Flaw {
	c := &checker{o: &Options{}, z: &zoneData{apex: p.Zone().Apex()}, places: sourcepos.In(""), counts: map[string]int{}}
	c.entries(p, known)
	return c.flaws()
}
