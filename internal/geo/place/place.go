// Package place owns the loaded location data: a Table of disjoint ranges that cover all addresses,
// each with a Place.
//
// To answer queries, a Table is reduced to a View: places become classes, such as the site that
// serves them, and equal neighbours are merged. A View maps an address to its class and its scope,
// the widest aligned prefix around the address that contains only that class. Scopes are therefore
// exact, and the scopes of different answers never overlap (RFC 7871 section 7.2.1).
//
// Invariant: Tables and Views are immutable. A View look-up works on integers, does not allocate,
// and cannot fail. Reading files is left to package geo.
package place

import (
	"cmp"
	"fmt"
	"strings"
)

// Source identifies where a place came from.
type Source uint8

// Source values. From highest to lowest priority, they are Networks, feeds, Whois and Database.
// BuiltIn lies below them, unless the databases know more than countries.
const (
	Nowhere   Source = iota // the address is not in any source
	Networks                // custom networks (geo.networks)
	Database                // a database in MaxMind's format
	BuiltIn                 // the database embedded in the program
	Whois                   // the results of geodns geo whois
	FirstFeed               // the first geofeed; the others are numbered consecutively
)

// Limits on the sources of a Table.
const (
	MaxFeeds     = 24
	MaxDatabases = 8
)

// DatabaseSource returns the Source of the database at index i of the configured list.
func DatabaseSource(i int) Source {
	if i == 0 {
		return Database
	}
	return FirstFeed + MaxFeeds + Source(i-1)
}

// IsDatabase reports whether the source is one of the configured databases.
func (s Source) IsDatabase() bool {
	return s == Database || (s >= DatabaseSource(1) && s < DatabaseSource(MaxDatabases))
}

// Global reports whether the source covers the whole Internet, not just some networks.
func (s Source) Global() bool { return s.IsDatabase() || s == BuiltIn }

// String returns the source's display name, such as "own networks" or "database".
func (s Source) String() string {
	if s.IsDatabase() {
		return "database"
	}
	switch s {
	case Nowhere:
		return "no source"
	case Networks:
		return "own networks"
	case BuiltIn:
		return "built-in world"
	case Whois:
		return "whois"
	}
	if s < FirstFeed+MaxFeeds {
		return "geofeed"
	}
	return fmt.Sprintf("source %d", uint8(s))
}

// Place is the location data for an address. Unknown fields are empty. Places can be compared with
// ==.
type Place struct {
	Country     string // ISO 3166-1 alpha-2 in upper case: "US"
	Continent   string // AF, AN, AS, EU, NA, OC or SA
	Subdivision string // ISO 3166-2 without the country prefix, such as "CA" for US-CA
	// Levels lists all subdivisions of the place, widest first, such as "ENG WBK". It is empty if
	// Subdivision is the only one.
	Levels     string
	City       string  // English name, for display only
	Lat, Lon   float64 // in degrees; valid only if Located is set
	ASN        uint32  // autonomous system number, or 0 if unknown
	Located    bool
	Registered bool // Country is only where the network's holder is registered
	Source     Source
}

// Subdivisions returns the codes of all of the place's subdivisions, widest first.
func (p *Place) Subdivisions() []string { return strings.Fields(cmp.Or(p.Levels, p.Subdivision)) }
