package starter

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/osfile"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
	"geodns/internal/tools/migrate/bind"
)

// This file refuses a set-up in which an existing domain would go down, lose its records, or become public.

const (
	ifUnused  = "If a file is not in use, delete it, or move it out of this directory."
	useImport = "geodns import bind (docs/moving.md#bind)"
)

// refuseLeftOut returns an error unless a new configuration serves each zone file in Dir, as the zone that the file states.
func (s *Setup) refuseLeftOut() error {
	served := s.mapServedFiles()
	var reasons []string
	for _, claim := range zonedir.ListClaims(s.Dir, nil) {
		file := filepath.Join(s.Dir, claim.Name)
		switch chosen := s.findFile(claim.Zone); {
		case claim.Zone == "":
			reasons = append(reasons, file+" does not say which zone it is; begin it with the line $ORIGIN DOMAIN. with the final dot")
		case chosen != "" && realPath(chosen) != realPath(file):
			reasons = append(reasons, file+" is the same zone as "+chosen+"; keep the file that anyone may query")
		case !served[realPath(file)]:
			reasons = append(reasons, file+" would not be served; move it to "+s.fileFor(claim.Zone))
		}
	}
	return refuseFor(reasons, ifUnused+" If you have named.conf, you can instead use "+useImport+".")
}

// RefuseSecondFile returns an error if a file that the configuration does not serve may be the named zone.
// A sample would take its place.
func (s *Setup) RefuseSecondFile() error {
	if s.FindOwnFile() != "" {
		return nil
	}
	served := s.mapServedFiles()
	var reasons []string
	for _, claim := range zonedir.ListClaims(s.zones, s.layout.Names) {
		switch file := filepath.Join(s.zones, claim.Name); {
		case served[realPath(file)]:
		case claim.Zone == "":
			reasons = append(reasons, file+" does not say which zone it is; rename it to DOMAIN"+zonedir.Suffix)
		case claim.Zone == s.apex():
			reasons = append(reasons, file+" is the zone "+s.Zone+", but is not served; move it to "+s.ZoneFile())
		}
	}
	return refuseFor(reasons, ifUnused)
}

func (s *Setup) mapServedFiles() map[string]bool {
	served := map[string]bool{}
	for _, r := range s.existing {
		served[realPath(r.File)] = true
	}
	return served
}

func (s *Setup) fileFor(zone wire.Domain) string {
	return filepath.Join(s.zonesDirectory(), zonedir.FileName(hostName([]byte(zone))))
}

// refuseFor returns nil if there are no reasons.
func refuseFor(reasons []string, advice string) error {
	if reasons == nil {
		return nil
	}
	return fmt.Errorf("nothing was written, because a domain could be lost:\n%s\n%s", strings.Join(humanize.Top(reasons), "\n"), advice)
}

// refuseMissingFile returns an error if the other zones rely on the named zone, which has no file. A sample would lack their hosts.
func (s *Setup) refuseMissingFile() error {
	if s.FindOwnFile() != "" {
		return nil
	}
	_, served := s.listReadable()
	zones := indexOf(served)
	for _, z := range served {
		for _, host := range slices.Concat(nsHosts(z), listHosts(z, z.Apex(), wire.TypeMX)) {
			if isBelow(hostName(host), s.Zone) && zones.findZone(host) == nil {
				return fmt.Errorf("%s points to %s, but no file is that zone, so nothing was written; "+
					"copy the zone's file to %s, or name one of the zones that are here", hostName(z.Apex()), hostName(host), s.ZoneFile())
			}
		}
	}
	return nil
}

// refuseLimited returns an error if a configuration of BIND in Dir keeps one of the zones from the public, or signs it.
// geodns does not read that configuration, so it would give the zone to everyone, and without signatures.
func (s *Setup) refuseLimited() error {
	needs := bind.FindNeeds(findBINDConfiguration(s.Dir))
	for _, r := range s.existing {
		zone := hostName([]byte(r.Apex))
		if at, isPrivate := needs.Private[r.Apex]; isPrivate {
			return fmt.Errorf("%s limits who may query %s, but geodns would serve %s to everyone, so nothing was written; "+
				"move the zone's file out of this directory, or keep such limits with %s", at, zone, r.File, useImport)
		}
		if at, isSigned := needs.Signed[r.Apex]; isSigned {
			return refuseWithoutKeys(fmt.Sprintf("%s has BIND sign %s", at, zone))
		}
	}
	return nil
}

// refuseSigned returns an error if a zone file has a signed copy beside it, as BIND and its tools write it.
func (s *Setup) refuseSigned() error {
	for _, r := range s.existing {
		if signed := r.File + ".signed"; !osfile.IsAbsent(signed) {
			return refuseWithoutKeys(signed + " shows that " + hostName([]byte(r.Apex)) + " is signed")
		}
	}
	return nil
}

func refuseWithoutKeys(evidence string) error {
	return fmt.Errorf("%s, and resolvers would reject the domain without its keys, so nothing was written; "+
		"keep the keys with %s, or remove that file if the registrar has no DS record", evidence, useImport)
}

func findBINDConfiguration(dir string) (files []string) {
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error { // an unreadable folder counts as empty
		switch {
		case err != nil:
		case e.IsDir() && e.Name() == ".git":
			return fs.SkipDir
		case !e.IsDir() && strings.HasPrefix(e.Name(), "named.") && strings.Contains(e.Name(), ".conf"):
			files = append(files, path)
		}
		return nil
	})
	return files
}
