// Package geo owns the loading of location data from MaxMind-format databases, geofeeds, the
// operator's own networks and the built-in data. The sources are flattened into a place.Table, so
// look-ups do not need this package.
//
// Invariant: an unreadable or invalid source is rejected entirely, with a message that gives the
// position and the remedy, and the previous data stays in use. Bad lines are skipped only in feeds
// and, with SkipBad, in the operator's networks. The longest matching prefix in the operator's
// networks overrides all other sources.
//
// Each database is a layer with its own last good Table. The layers are merged, and the first wins.
// The built-in data lies below databases that know only countries, and supplies their states.
// Sources other than own networks are reduced to one place per /24 or /56 as they are read. 6to4,
// Teredo and NAT64 are ranges of a reserved class, which continues the look-up in IPv4.
//
// A file that loses too many networks can be held: its previous data stays in use. A server keeps a
// copy of each accepted file, so that a start has that data too (see copies.go).
//
// This package never uses the network. The commands in tools/geo download databases and ask the
// registries, and write files that the server watches.
package geo

import "geodns/internal/geo/place"

// These aliases save callers from importing package place.
type (
	Place  = place.Place
	Source = place.Source
	Table  = place.Table
	Info   = place.Info
)

// Source values, re-exported from package place.
const (
	Nowhere  = place.Nowhere
	Networks = place.Networks
	Database = place.Database
	BuiltIn  = place.BuiltIn
)
