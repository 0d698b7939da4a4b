package steer

import (
	"maps"
	"weak"

	"geodns/internal/dns/zone"
)

// maxLenders limits the zone versions in a Lenders.
const maxLenders = 64

// Lenders caches the declarations of with= zones, so that they are not read again for each zone that
// uses them. The zero value is empty. It is not safe for concurrent use.
type Lenders struct{ parsed map[lenderKey]*declared }

type lenderKey struct {
	zone    weak.Pointer[zone.Zone]
	lenient bool
}

// borrowed returns the declarations of a with= zone. They are a copy, because compiling counts their uses.
func (c *compiler) borrowed(z *zone.Zone) *declared {
	l := c.o.Lenders
	if l == nil {
		return c.declarations(z, false)
	}
	key := lenderKey{weak.Make(z), c.o.Lenient}
	if l.parsed[key] == nil {
		if l.parsed == nil || len(l.parsed) == maxLenders {
			l.parsed = map[lenderKey]*declared{}
		}
		maps.DeleteFunc(l.parsed, func(k lenderKey, _ *declared) bool { return k.zone.Value() == nil })
		l.parsed[key] = c.declarations(z, false)
	}
	from := l.parsed[key]
	d := &declared{apex: from.apex, sites: copyItems(from.sites), nodes: copyItems(from.nodes), checks: copyItems(from.checks), maps: copyItems(from.maps)}
	d.index(c, false)
	return d
}

func copyItems[T any](from map[string]*item[T]) map[string]*item[T] {
	to := make(map[string]*item[T], len(from))
	for label, it := range from {
		to[label] = new(*it)
	}
	return to
}
