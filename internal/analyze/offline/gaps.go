package offline

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/osfile"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
)

// Gaps lists what was not fully read, including the zone files that did not load.
func (f *Files) Gaps() humanize.Gaps {
	gaps := slices.Clone(f.gaps)
	for i := range f.Results {
		if r := &f.Results[i]; r.Zone == nil {
			gaps.Add(humanize.Skipped, "%s failed to load and is ignored; run geodns check for details", r.File)
		}
	}
	return gaps
}

// Gaps is like Files.Gaps, with the paths of a revision.
func (v *Version) Gaps() humanize.Gaps { return v.displayGaps(v.Files.Gaps()) }

func (v *Version) displayGaps(gaps humanize.Gaps) humanize.Gaps {
	for i := range gaps {
		gaps[i].Text = v.Display(gaps[i].Text)
	}
	return gaps
}

// mayHoldZones reports whether a path that cannot be read may be, or contain, a part of the zones directory.
func mayHoldZones(cfg *config.Config, path string) bool {
	ext := filepath.Ext(path)
	mayBeLoaded := cfg.DetectZones || ext == zonedir.Suffix || ext == zonedir.ExpectSuffix
	return osfile.Inside(path, cfg.Zones) || (osfile.Inside(cfg.Zones, path) && mayBeLoaded)
}

var submodulePath = regexp.MustCompile(`(?m)^\s*path\s*=\s*(.*?)\s*$`)

// emptySubmodules finds the git submodules that may hold zones, and have not been checked out.
func emptySubmodules(cfg *config.Config) (gaps humanize.Gaps) {
	for dir, _ := filepath.Abs(cfg.Zones); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		text, _ := os.ReadFile(filepath.Join(dir, ".gitmodules"))
		for _, match := range submodulePath.FindAllSubmatch(text, -1) {
			path := filepath.Join(dir, string(match[1]))
			if entries, err := os.ReadDir(path); err == nil && len(entries) == 0 && mayHoldZones(cfg, path) {
				gaps.Add(humanize.Skipped, "the git submodule %s is empty; run git submodule update --init", path)
			}
		}
	}
	return gaps
}

// guessedSettings lists where the default settings for a bare directory of zones are probably wrong.
// above is the configuration beside it, which may not exist.
func guessedSettings(cfg *config.Config, above string) (gaps humanize.Gaps) {
	if data, err := os.ReadFile(above); err == nil {
		other, err := config.Parse(above, data)
		if err == nil && slices.ContainsFunc(geoFiles(&other.Geo), func(file *string) bool { return *file != "" }) {
			gaps.Add(humanize.Unnamed,
				"clients are located with the built-in data, not with that of %s; specify this file instead of the zones directory", above)
		}
		if err == nil && slices.ContainsFunc(other.ZoneList, func(z config.Zone) bool { return z.Private }) {
			gaps.Add(humanize.Unnamed, "query-allow in %s is not applied; specify this file instead of the zones directory", above)
		}
		if err == nil && sameFile(other.Zones, cfg.Zones) && !other.DetectZones && len(other.FileNames()) == 0 {
			return gaps // the server ignores the other files too
		}
	}
	read, _ := zonedir.NewFinder(cfg.Zones, layoutOf(cfg)).Files() // loading the zones reports any error
	detected, _ := zonedir.NewFinder(cfg.Zones, zonedir.Layout{Detect: true}).Files()
	if unread := slices.DeleteFunc(detected, func(name string) bool { return slices.Contains(read, name) }); len(unread) > 0 {
		gaps.Add(humanize.Guessed, "only NAME%s is read in %s, and not %s; specify the configuration",
			zonedir.Suffix, cfg.Zones, humanize.List(unread, 3))
	}
	return gaps
}

// isBare reports whether a path is a directory for which the default settings stand in.
func (s Source) isBare(path string) bool {
	return s.Path == "" && osfile.IsDir(path) && !exists(filepath.Join(path, configName))
}

func (v *Version) zonesFromHome() string {
	home, _ := filepath.Abs(v.home)
	zones, _ := filepath.Abs(v.Dir())
	path, _ := filepath.Rel(home, zones)
	return path
}

// RemovedConfiguration lists a gap if after has its zones where before has them, but not its configuration.
func RemovedConfiguration(before, after *Version) (gaps humanize.Gaps) {
	if after.bare && !before.bare && before.zonesFromHome() == after.zonesFromHome() {
		gaps.Add(humanize.Guessed, "%s has no %s, unlike the old version, so the default settings are used; restore it, or specify the file",
			after.Display(after.home), configName)
	}
	return gaps
}
