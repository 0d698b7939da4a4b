package steer

import (
	"maps"
	"weak"

	"geodns/internal/dns/zone"
)

// maxCachedWiths limits the zone versions in a WithCache.
const maxCachedWiths = 64

// WithCache caches the declarations of with= zones, so that they are not read again for each zone that
// uses them. The zero value is empty. It is not safe for concurrent use.
type WithCache struct{ parsed map[withKey]*declared }

type withKey struct {
	zone    weak.Pointer[zone.Zone]
	lenient bool
}

// declaredIn is like withDeclarations, but gives all policies of the zone the same copy.
func (c *compiler) declaredIn(z *zone.Zone) *declared {
	if c.with[z] == nil {
		c.with[z] = c.withDeclarations(z)
	}
	return c.with[z]
}

// withDeclarations returns the declarations of a with= zone. They are a copy, because compiling counts their uses.
func (c *compiler) withDeclarations(z *zone.Zone) *declared {
	l := c.o.WithCache
	if l == nil {
		return c.declarations(z, false)
	}
	key := withKey{weak.Make(z), c.o.Lenient}
	if l.parsed[key] == nil {
		if l.parsed == nil || len(l.parsed) == maxCachedWiths {
			l.parsed = map[withKey]*declared{}
		}
		maps.DeleteFunc(l.parsed, func(k withKey, _ *declared) bool { return k.zone.Value() == nil })
		l.parsed[key] = c.declarations(z, false)
	}
	from := l.parsed[key]
	d := &declared{
		apex: from.apex, sites: copyItems(from.sites), nodes: copyItems(from.nodes),
		checks: copyItems(from.checks), maps: copyItems(from.maps),
	}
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
