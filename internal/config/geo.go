package config

import (
	"bytes"
	"fmt"
	"net/netip"
	"net/url"
	"path/filepath"
	"regexp"

	"github.com/goccy/go-yaml/ast"
)

// MaxFeeds is the maximum number of geofeeds.
const MaxFeeds = 24

// Geo holds the geolocation settings in the "geo" section.
type Geo struct {
	// Database is the path to an .mmdb file; "" selects the built-in geolocation data (database:
	// "").
	Database string
	// Networks is an optional CSV file or RFC 8805 geofeed with custom prefixes, which override all
	// other sources (networks: "").
	Networks string
	// SkipBad skips bad lines in Networks instead of refusing the file (skip-bad: false).
	SkipBad bool
	// Feeds lists third-party geofeeds. Later feeds take precedence (feeds: []).
	Feeds []Feed
	// Whois is the optional file written by "geodns geo whois" (whois: "").
	Whois  string
	Update GeoUpdate
}

// Feed is an entry under geo.feeds.
type Feed struct {
	File string
	// URL is the optional download source for "geodns geo update". It may contain a token.
	URL Secret
	// Within, if not empty, restricts the feed to these networks.
	Within []netip.Prefix
}

// GeoUpdate holds the "geo.update" section, which selects where "geodns geo update" downloads the
// database from. At most one of MaxMind, DBIP and URL is set.
type GeoUpdate struct {
	// MaxMind is an edition such as GeoLite2-City. It needs Account and KeyFile.
	MaxMind string
	Account int
	KeyFile string
	// DBIP is an edition of DB-IP Lite: city, country or asn.
	DBIP string
	// URL is a custom download source, and ChecksumURL points to its SHA-256 checksum. Both may
	// contain a token.
	URL, ChecksumURL Secret
}

// HasFiles reports whether any geolocation files are configured.
func (g *Geo) HasFiles() bool {
	return g.Database != "" || g.Networks != "" || g.Whois != "" || len(g.Feeds) > 0
}

// Key reads the licence key from KeyFile. Load skips that file, so the server does not need access
// to it.
func (u *GeoUpdate) Key() (key Secret, warnings Errors, err error) {
	r := reader{name: u.KeyFile}
	data, err := r.readSecret("geo.update.key-file", u.KeyFile, "save your MaxMind licence key in this file")
	if err != nil {
		return Secret{}, nil, fmt.Errorf("geo.update.key-file: %w", err)
	}
	if len(bytes.Fields(data)) != 1 {
		return Secret{}, nil, fmt.Errorf("geo.update.key-file: %s must contain only the licence key", u.KeyFile)
	}
	return newSecret(bytes.TrimSpace(data)), r.warnings, nil
}

func geoSection(g *Geo) field {
	return section("geo",
		atStart(file("database", &g.Database, `specify an .mmdb file, download one with "geodns geo update", or leave the setting empty ("") to use the built-in geolocation data`)),
		atStart(file("networks", &g.Networks, `specify a CSV file or a geofeed, or leave the setting empty ("")`)),
		atStart(boolean("skip-bad", &g.SkipBad)),
		atStart(feeds("feeds", &g.Feeds)),
		atStart(path("whois", &g.Whois, true)),
		section("update",
			text("maxmind", &g.Update.MaxMind, 64),
			integer("account", &g.Update.Account, 0, 1<<31-1),
			path("key-file", &g.Update.KeyFile, true),
			text("db-ip", &g.Update.DBIP, 64),
			download("url", &g.Update.URL),
			download("checksum-url", &g.Update.ChecksumURL),
		),
	).then(func(r *reader, _ string, _ ast.Node) {
		r.checkGeoUpdate(g)
		r.checkGeoFiles(g)
	})
}

func feeds(name string, dst *[]Feed) field {
	return field{name: name, value: dst, read: func(r *reader, key string, n ast.Node) {
		r.each(key, n, `[{file: feed.csv, url: "https://example.net/geofeed.csv"}]`, func(key string, n ast.Node) {
			var f Feed
			before := len(r.errs)
			within := prefixes("within", &f.Within, func(netip.Prefix) string { return "" })
			r.mapping(key, n, []field{path("file", &f.File, false), download("url", &f.URL), within})
			if f.File == "" && len(r.errs) == before {
				r.fail(key, n, "\"file\" is missing; specify where to store the feed")
			}
			*dst = append(*dst, f)
		})
		if len(*dst) > MaxFeeds {
			r.fail(key, n, "has %d feeds, but the limit is %d; merge some of them into one file", len(*dst), MaxFeeds)
		}
	}}
}

// download returns a field for a download URL. Errors never show the URL, because it may contain a
// token.
func download(name string, dst *Secret) field {
	return field{name: name, value: dst, read: func(r *reader, key string, n ast.Node) {
		s, ok := r.str(key, n)
		if !ok || s == "" {
			return
		}
		u, err := url.Parse(s)
		if err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http" {
			r.fail(key, n, "is not a valid URL; expected something like https://example.net/file")
			return
		}
		*dst = newSecret([]byte(s))
	}}
}

func (r *reader) checkGeoUpdate(g *Geo) {
	u := &g.Update
	sources := min(len(u.MaxMind), 1) + min(len(u.DBIP), 1) + min(len(u.URL.Reveal()), 1)
	switch {
	case sources > 1:
		r.failKey("geo.update", "more than one source is set; keep only one of \"maxmind\", \"db-ip\" and \"url\"")
	case sources == 1 && g.Database == "":
		r.failKey("geo.update", "requires geo.database; set it to the path for the downloaded file")
	case u.MaxMind != "" && !regexp.MustCompile(`^Geo[A-Za-z0-9-]+$`).MatchString(u.MaxMind):
		r.failKey("geo.update.maxmind", "is not a MaxMind edition; expected something like GeoLite2-City")
	case (u.MaxMind != "") != (u.Account != 0) || (u.MaxMind != "") != (u.KeyFile != ""):
		r.failKey("geo.update", "\"maxmind\", \"account\" and \"key-file\" are required together; set all three or none")
	case u.DBIP != "" && u.DBIP != "city" && u.DBIP != "country" && u.DBIP != "asn":
		r.failKey("geo.update.db-ip", "%s is not a valid value; expected one of city, country, asn", quote(u.DBIP))
	case u.ChecksumURL.Reveal() != nil && u.URL.Reveal() == nil:
		r.failKey("geo.update.checksum-url", "requires \"url\"; set it, or remove \"checksum-url\"")
	}
}

// checkGeoFiles rejects sources that share a file, since updating one would overwrite the other.
func (r *reader) checkGeoFiles(g *Geo) {
	used := map[string]string{filepath.Clean(g.Database): "geo.database", filepath.Clean(g.Networks): "geo.networks"}
	use := func(key, file string) {
		if other := used[filepath.Clean(file)]; other != "" && file != "" {
			r.failKey(key, "%s is already used by %s; use a separate file for each source", file, other)
		}
		used[filepath.Clean(file)] = key
	}
	use("geo.whois", g.Whois)
	for i, f := range g.Feeds {
		use(item("geo.feeds", i)+".file", f.File)
	}
}
