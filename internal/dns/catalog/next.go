package catalog

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// maxInserted is the number of new members above which it is cheaper to read the whole catalog.
const maxInserted = 100

// Next is like Members for a later version of c, which may be nil. If that only adds a few members,
// the others are not parsed and sorted again, and their problems are not repeated.
func (c *Catalog) Next(z *zone.Zone) (*Catalog, []Problem) {
	if c == nil {
		return Members(z)
	}
	changes := zone.Diff(c.zone, z)
	isSOA := func(rr wire.RR) bool { return rr.Type == wire.TypeSOA }
	added, parent := slices.DeleteFunc(changes.Add, isSOA), append([]byte(zones), c.Apex...)
	if len(slices.DeleteFunc(changes.Del, isSOA)) > 0 || len(added) > maxInserted {
		return Members(z)
	}
	list := append(make([]Member, 0, len(c.Members)+len(added)), c.Members...)
	for _, rr := range added {
		_, existed := c.zone.Find(rr.Owner) // if so, it may have properties
		set := z.Set(rr.Owner, wire.TypePTR)
		if existed || rr.Type != wire.TypePTR || set.Count() != 1 || !isMemberNode(rr.Owner, parent) {
			return Members(z)
		}
		name := target(&set)
		if name == "" || name == c.Apex {
			return Members(z)
		}
		i, listed := search(list, name)
		if listed {
			return Members(z)
		}
		list = slices.Insert(list, i, Member{Name: name, ID: memberID(rr.Owner)})
	}
	return &Catalog{Apex: c.Apex, Serial: z.Serial(), Members: list, zone: z}, nil
}
