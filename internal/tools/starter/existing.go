package starter

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/osfile"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// This file finds the zone files that are there before geodns init runs.

const defaultFolder = "zones"

// scanZones reads the zone files that a server would read. The directory may be missing.
func scanZones(path string, layout zonedir.Layout) ([]zonedir.Result, error) {
	dir := zonedir.New(path)
	dir.SetLayout(layout)
	results, err := dir.Scan(zonedir.ScanOptions{All: true})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return results, err
}

// listZoneFiles returns the paths from dir of the zone files. A directory that cannot be read has none.
func listZoneFiles(dir string, layout zonedir.Layout) []string {
	files, _ := zonedir.NewFinder(dir, layout).Files()
	return files
}

// anyName is the layout that finds zone files by their contents.
var anyName = zonedir.Layout{Detect: true}

// ReadConfigured reads the zone files of an existing configuration.
func (s *Setup) ReadConfigured(c *config.Config) error {
	return s.readZones(c.Zones, zonedir.Layout{Names: c.FileNames(), Detect: c.DetectZones})
}

func (s *Setup) readZones(dir string, layout zonedir.Layout) (err error) {
	s.zones = dir
	s.layout = layout
	s.existing, err = scanZones(dir, layout)
	return err
}

// FindZones reads the zone files in Dir, and chooses the settings with which a new configuration serves them.
func (s *Setup) FindZones() error {
	finder := zonedir.NewFinder(s.Dir, anyName)
	if all, _ := finder.Files(); all != nil { // the directory may be new
		s.Folder = chooseFolder(all, finder.Included())
		dir := filepath.Join(s.Dir, s.Folder)
		s.Detect = !slices.Equal(listZoneFiles(dir, anyName), listZoneFiles(dir, zonedir.Layout{}))
		if err := s.readZones(dir, zonedir.Layout{Detect: s.Detect}); err != nil {
			return err
		}
	}
	return cmp.Or(s.refuseSigned(), s.refuseUnlikeBIND(), s.refuseLeftOut(), s.refuseMissingFile())
}

// ListUnserved says which files look like zones, but will not be served.
func (s *Setup) ListUnserved() []string {
	finder := zonedir.NewFinder(s.zonesDirectory(), s.layout)
	_, _ = finder.Files() // Warnings reports on this survey
	return finder.Warnings(false)
}

// chooseFolder returns the zones directory, as a path from Dir. It must also hold the files that the zones include.
func chooseFolder(zoneFiles, included []string) string {
	folder := topFolder(zoneFiles[0])
	isElsewhere := func(file string) bool { return topFolder(file) != folder }
	if slices.ContainsFunc(zoneFiles, func(file string) bool { return topFolder(file) == defaultFolder }) {
		folder = defaultFolder
	} else if slices.ContainsFunc(zoneFiles, isElsewhere) {
		return "."
	}
	if slices.ContainsFunc(included, isElsewhere) {
		return "."
	}
	return folder
}

func topFolder(file string) string {
	if folder, _, found := strings.Cut(file, "/"); found {
		return folder
	}
	return "."
}

// FindOwnFile returns the existing file of the zone that the command names, or "".
func (s *Setup) FindOwnFile() string { return s.findFile(s.apex()) }

func (s *Setup) findFile(zone wire.Domain) string {
	i := slices.IndexFunc(s.existing, func(r zonedir.Result) bool { return r.Apex == zone })
	if i < 0 {
		return ""
	}
	return s.existing[i].File
}

// HasFileIn reports whether the zone that the command names has a file in dir itself, or in its folder zones.
func (s *Setup) HasFileIn(dir string) bool {
	for _, folder := range []string{dir, filepath.Join(dir, defaultFolder)} {
		files, _ := filepath.Glob(filepath.Join(folder, "*"+s.Zone+"*")) // a host name has no special characters
		for _, file := range files {
			if origin, _ := anyName.Origin(filepath.Base(file)); wire.Domain(origin) == s.apex() && !osfile.IsDir(file) {
				return true
			}
		}
	}
	return false
}

// ListExisting returns the names of the zones that were there.
func (s *Setup) ListExisting() (names []string) {
	for _, r := range s.existing {
		if r.Apex != "" {
			names = append(names, hostName([]byte(r.Apex)))
		}
	}
	return names
}

// ListOtherNameServers returns the hosts in the NS records of the existing zones that are not known to be among Servers.
func (s *Setup) ListOtherNameServers() (others []string) {
	if len(s.Servers) == 0 {
		return nil
	}
	_, served := s.listReadable()
	zones := indexOf(served)
	for _, z := range served {
		for _, host := range listRealServers(z) {
			addresses := addressesOf(zones.findZone(host), host)
			isNamed := addresses == nil && slices.ContainsFunc(s.Servers, func(x Server) bool { return s.fullName(x) == hostName(host) })
			if !isNamed && !hasServerAddress(addresses, s.Servers) {
				others = append(others, hostName(host))
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(others)))
}

// FindOldServer returns the first name server in the existing zones, by its address if they have that.
func (s *Setup) FindOldServer() string {
	_, served := s.listReadable()
	for _, z := range served {
		hosts := listRealServers(z)
		if len(hosts) == 0 {
			continue
		}
		if addresses := addressesOf(indexOf(served).findZone(hosts[0]), hosts[0]); addresses != nil {
			return addresses[0].String()
		}
		return hostName(hosts[0])
	}
	return "SERVER"
}

// listRealServers returns the hosts of a zone's NS records, except for the one of BIND's stock zones.
func listRealServers(z *zone.Zone) [][]byte {
	return slices.DeleteFunc(nsHosts(z), func(host []byte) bool { return hostName(host) == "localhost" })
}

func (s *Setup) apex() wire.Domain { return zonefile.Apex(s.Zone + ".") }
