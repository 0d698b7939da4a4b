package geo

import (
	"iter"
	"net/netip"
	"time"

	"geodns/internal/geo/place"
)

// Options configures the sources of location data.
type Options struct {
	// Databases lists the paths of .mmdb files, at most place.MaxDatabases. An earlier one overrides
	// later ones. If none has locations, the built-in data provides them.
	Databases []string
	// Networks is the optional path of the custom networks file, in CSV or RFC 8805 geofeed format.
	// Its entries override the database.
	Networks string
	// SkipBad skips bad lines in Networks, unless most lines are bad.
	SkipBad bool
	// Feeds override Whois and the database, and later feeds override earlier ones. The limit is
	// place.MaxFeeds.
	Feeds []Feed
	// Whois is the optional path of the whois results. The file need not exist.
	Whois string
	// verbatim disables merging ranges into blocks, so that tests can compare a Table with its
	// source. See place.NewBlockBuilder.
	verbatim bool
	// BuiltIn returns the data to use if no database has locations. It may be nil.
	BuiltIn func() (World, error)
	// Centre returns a country's centre in degrees, as a fallback for places without coordinates.
	// It may be nil. A country in Networks that Centre does not recognise is an error.
	Centre func(country string) (lat, lon float64, ok bool)
	// Towns refines the coordinates returned by Centre, using package towns.
	Towns bool
	// Continent returns a country's continent, or "" if unknown. If it is nil, continents come only
	// from the sources.
	Continent func(country string) string
}

// World maps addresses to countries, as the built-in data does. It uses numbers instead of
// netip.Addr and strings, because converting over 500,000 ranges would double the time of a load.
type World struct {
	Type      string    // a description for display
	Built     time.Time // when the data was generated
	Countries []string  // at most 255 codes of ISO 3166-1 alpha-2
	Four, Six Segments
}

// Segments divides an address family. Each segment ends where the next one starts.
type Segments struct {
	Len int // the approximate number of segments
	// Starts yields the first address of each segment, in ascending order, and its country: 0 for
	// none, else a 1-based index into Countries.
	Starts iter.Seq2[place.Key, byte]
}

// Range is an inclusive address range within one family. The ranges of a family must be disjoint
// and sorted.
type Range struct {
	First, Last netip.Addr
	Country     string // ISO 3166-1 alpha-2
}
