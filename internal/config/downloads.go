package config

import (
	"path/filepath"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/osfile"
)

// LoadWithDownloads is like Load for a command that judges answers, and so needs all geolocation files.
func LoadWithDownloads(path string) (*Config, error) {
	return load(&reader{name: path, needsDownloads: true})
}

// Supplier is where a database is downloaded from.
type Supplier uint8

// Supplier values.
const (
	NotDownloaded Supplier = iota
	FromMaxMind
	FromDBIP
	FromURL
)

// SupplierOf returns where database i is downloaded from.
func (u *GeoUpdate) SupplierOf(i int) Supplier {
	switch {
	case i < len(u.MaxMind) && u.MaxMind[i] != "":
		return FromMaxMind
	case i < len(u.DBIP) && u.DBIP[i] != "":
		return FromDBIP
	case i < len(u.URL) && u.URL[i].Reveal() != nil:
		return FromURL
	}
	return NotDownloaded
}

// Downloaded returns the files that "geodns geo update" writes, and that may therefore be absent.
func (g *Geo) Downloaded() (files []string) {
	if g.AllRequired {
		return nil
	}
	for i, file := range g.Databases {
		if g.Update.SupplierOf(i) != NotDownloaded {
			files = append(files, file)
		}
	}
	for _, feed := range g.Feeds {
		if feed.URL.Reveal() != nil {
			files = append(files, feed.File)
		}
	}
	return files
}

// Awaited returns the downloaded files that are absent.
func (g *Geo) Awaited() (files []string) {
	for _, file := range g.Downloaded() {
		if osfile.IsAbsent(file) {
			files = append(files, file)
		}
	}
	return files
}

// checkDownloadDirectories reports a mistyped path of a database that is still to come. A download creates
// directories, but a server can only do that beside its store or its configuration. Only a server knows its directories.
func (r *reader) checkDownloadDirectories(c *Config) {
	if r.noSecrets {
		return
	}
	for _, file := range c.Geo.Awaited() {
		dir := filepath.Dir(file)
		isBelow := func(sibling string) bool { return osfile.Inside(filepath.Dir(sibling), dir) }
		mayBeCreated := slices.ContainsFunc([]string{c.Store, Default().Store, located(r, r.name)}, isBelow)
		if slices.Contains(c.Geo.Databases, file) && !mayBeCreated && !osfile.IsDir(dir) {
			r.failKey("geo.database", "%s: directory not found; correct the path, or use one below %s", dir, filepath.Dir(Default().Store))
		}
	}
}

// DescribeAwaited says what the absence of downloaded files means.
func DescribeAwaited(files []string) string {
	return "this machine has not downloaded " + humanize.Join(files, "and") + ", so clients are located with the built-in or remaining data"
}
