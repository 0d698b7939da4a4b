package config

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/goccy/go-yaml/ast"
)

// Limits on the number of geolocation files.
const (
	MaxFeeds     = 24
	MaxDatabases = 8
)

// Geo holds the geolocation settings in the "geo" section.
type Geo struct {
	// Databases lists the paths to .mmdb files; none selects the built-in geolocation data
	// (database: "").
	Databases []string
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

	// AllRequired is set by LoadWithDownloads.
	AllRequired bool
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
// databases from. At most one of MaxMind, DBIP and URL is set. It has an entry for each of
// Geo.Databases, which is empty if that file is not downloaded.
type GeoUpdate struct {
	// MaxMind is an edition such as GeoLite2-City. It needs Account and KeyFile.
	MaxMind []string
	Account int
	KeyFile string
	// DBIP is an edition of DB-IP Lite: city, country or asn.
	DBIP []string
	// URL is a custom download source, and ChecksumURL points to its SHA-256 checksum. Both may
	// contain a token.
	URL, ChecksumURL []Secret
	// Paused stops all downloads, including those of feeds (paused: false).
	Paused bool
}

// HasFiles reports whether any geolocation files are configured.
func (g *Geo) HasFiles() bool {
	return len(g.Databases) > 0 || g.Networks != "" || g.Whois != "" || len(g.Feeds) > 0
}

const (
	licenceSetting = "geo.update.key-file"
	licenceRemedy  = "save your MaxMind licence key in this file"
)

// Key reads the licence key from KeyFile. Load does not need that file, so the server does not need access
// to it. The fleet's key is read only if the file is sealed.
func (u *GeoUpdate) Key(fleet Fleet) (_ Secret, warnings Errors, err error) {
	if fleet.KeyFile != "" && isSealedFile(u.KeyFile) {
		if fleet.Keys, err = ReadFleetKeys(fleet.KeyFile); err != nil {
			return Secret{}, nil, fmt.Errorf("geo.update.key-file: %s is sealed, and needs %w", u.KeyFile, err)
		}
	}
	r := reader{name: u.KeyFile, fleet: &fleet}
	data, err := r.readSecret(licenceSetting, u.KeyFile, licenceRemedy)
	if err != nil {
		return Secret{}, nil, fmt.Errorf("geo.update.key-file: %w", err)
	}
	key := bytes.TrimSpace(data)
	if !regexp.MustCompile(`^[\w-]+$`).Match(key) {
		return Secret{}, nil, fmt.Errorf("geo.update.key-file: %s must contain only the licence key, without quotes or a name", u.KeyFile)
	}
	return newSecret(key), r.warnings, nil
}

func geoSection(g *Geo) field {
	databases := perDatabase("database", &g.Databases, func(dst *string) field { return path("", dst, true) })
	databases.missing = `specify an .mmdb file, download one with "geodns geo update", ` +
		`or leave the setting empty ("") to use the built-in geolocation data`
	edition := func(dst *string) field { return text("", dst, 64) }
	link := func(dst *Secret) field { return download("", dst) }
	return section("geo",
		databases,
		file("networks", &g.Networks, `specify a CSV file or a geofeed, or leave the setting empty ("")`),
		boolean("skip-bad", &g.SkipBad),
		feeds("feeds", &g.Feeds),
		path("whois", &g.Whois, true),
		section("update",
			perDatabase("maxmind", &g.Update.MaxMind, edition),
			integer("account", &g.Update.Account, 0, 1<<31-1),
			path("key-file", &g.Update.KeyFile, true),
			perDatabase("db-ip", &g.Update.DBIP, edition),
			perDatabase("url", &g.Update.URL, link),
			perDatabase("checksum-url", &g.Update.ChecksumURL, link),
			boolean("paused", &g.Update.Paused),
		),
	).then(func(r *reader, _ string, _ ast.Node) {
		r.checkGeoUpdate(g)
		r.checkGeoFiles(g)
	})
}

// perDatabase returns a field for one value or a list of them, each read by the field that one
// returns. A single "" is an empty list.
func perDatabase[T any](name string, dst *[]T, one func(*T) field) field {
	return field{name: name, value: dst, shape: aList(aString()).or("string"), read: func(r *reader, key string, n ast.Node) {
		add := func(key string, n ast.Node) {
			var value T
			one(&value).read(r, key, n)
			*dst = append(*dst, value)
		}
		if _, list := n.(*ast.SequenceNode); list {
			r.each(key, n, "", add)
		} else if s, ok := n.(*ast.StringNode); !ok || s.Value != "" {
			add(key, n)
		}
		if len(*dst) > MaxDatabases {
			r.fail(key, n, "has %d entries, but the limit is %d; remove some", len(*dst), MaxDatabases)
		}
	}}
}

func feeds(name string, dst *[]Feed) field {
	form := aList(aMapping(feedFields(&Feed{}), "file"))
	return field{name: name, value: dst, shape: form, read: func(r *reader, key string, n ast.Node) {
		r.each(key, n, `[{file: feed.csv, url: "https://example.net/geofeed.csv"}]`, func(key string, n ast.Node) {
			var f Feed
			if r.mapping(key, n, feedFields(&f)) && f.File == "" {
				r.fail(key, n, "\"file\" is missing; specify where to store the feed")
			}
			*dst = append(*dst, f)
		})
		if len(*dst) > MaxFeeds {
			r.fail(key, n, "has %d feeds, but the limit is %d; merge some of them into one file", len(*dst), MaxFeeds)
		}
	}}
}

func feedFields(f *Feed) []field {
	return []field{path("file", &f.File, false), download("url", &f.URL), prefixes("within", &f.Within, "")}
}

// download returns a field for a download URL. Errors never show the URL, because it may contain a
// token.
func download(name string, dst *Secret) field {
	return single(name, dst, parsed(func(s string) (Secret, error) {
		switch {
		case s == "":
			return Secret{}, nil
		case !isWebURL(s):
			return Secret{}, errors.New("is not a valid URL; expected something like https://example.net/file")
		}
		return newSecret([]byte(s)), nil
	}))
}

func isWebURL(s string) bool {
	u, err := url.Parse(s)
	return err == nil && u.Hostname() != "" && (u.Scheme == "http" || u.Scheme == "https")
}

func (r *reader) checkGeoUpdate(g *Geo) {
	u := &g.Update
	sources := min(len(u.MaxMind), 1) + min(len(u.DBIP), 1) + min(len(u.URL), 1)
	entries := len(u.MaxMind) + len(u.DBIP) + len(u.URL)
	badEdition := slices.IndexFunc(u.DBIP, func(s string) bool { return !slices.Contains([]string{"", "city", "country", "asn"}, s) })
	switch {
	case sources > 1:
		r.failKey("geo.update", "more than one source is set; keep only one of \"maxmind\", \"db-ip\" and \"url\"")
	case sources == 1 && len(g.Databases) == 0:
		r.failKey("geo.update", "requires geo.database; set it to the path for the downloaded file")
	case sources == 1 && entries != len(g.Databases):
		r.failKey("geo.update",
			"needs one download for each file in geo.database, in the same order, but has %d for %d; "+
				"use a list, with \"\" for a file that is not downloaded", entries, len(g.Databases))
	case slices.ContainsFunc(u.MaxMind, func(s string) bool { return !regexp.MustCompile(`^(Geo[A-Za-z0-9-]+)?$`).MatchString(s) }):
		r.failKey("geo.update.maxmind", "is not a MaxMind edition; expected something like GeoLite2-City")
	case (u.MaxMind != nil) != (u.Account != 0) || (u.MaxMind != nil) != (u.KeyFile != ""):
		r.failKey("geo.update", "\"maxmind\", \"account\" and \"key-file\" are required together; set all three or none")
	case badEdition >= 0:
		r.failKey("geo.update.db-ip", "%s is not a valid value; expected one of city, country, asn", quote(u.DBIP[badEdition]))
	case u.ChecksumURL != nil && u.URL == nil:
		r.failKey("geo.update.checksum-url", "requires \"url\"; set it, or remove \"checksum-url\"")
	case u.ChecksumURL != nil && len(u.ChecksumURL) != len(u.URL):
		r.failKey("geo.update.checksum-url", "needs one entry for each in \"url\"; use \"\" for a file without a checksum")
	}
}

// checkGeoFiles rejects sources that share a file, since updating one would overwrite the other.
func (r *reader) checkGeoFiles(g *Geo) {
	used := map[string]string{filepath.Clean(g.Networks): "geo.networks"}
	use := func(key, file string) {
		if other := used[filepath.Clean(file)]; other != "" && file != "" {
			r.failKey(key, "%s is already used by %s; use a separate file for each source", file, other)
		}
		used[filepath.Clean(file)] = key
	}
	for i, file := range g.Databases {
		if file == "" && !r.failed["geo.database"] {
			r.failKey("geo.database", "has an empty entry; remove it")
		} else if slices.Contains(g.Databases[:i], file) {
			r.failKey("geo.database", "%s is listed twice; remove one entry", file)
		}
		used[filepath.Clean(file)] = "geo.database"
	}
	use("geo.whois", g.Whois)
	for i, f := range g.Feeds {
		use(item("geo.feeds", i)+".file", f.File)
	}
}
