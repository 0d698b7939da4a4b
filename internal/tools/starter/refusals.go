package starter

import (
	"cmp"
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
		isLink := func(r zonedir.Result) bool { return r.File != file && realPath(r.File) == realPath(file) }
		switch chosen := s.findFile(claim.Zone); {
		case claim.Zone == "" && slices.ContainsFunc(s.existing, isLink): // the links say which zones share it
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

// refuseUnlikeBIND returns an error if a configuration of BIND in Dir says more about a zone than its file does.
// A server does not read that configuration.
func (s *Setup) refuseUnlikeBIND() error {
	files := listFilesByName(s.Dir)
	results := map[wire.Domain]zonedir.Result{}
	for _, r := range s.existing {
		results[r.Apex] = r
	}
	for _, d := range bind.ListDeclarations(listBINDConfiguration(files)) {
		if err := s.compareDeclaration(d, results[d.Zone], files[d.File]); err != nil {
			return err
		}
	}
	return nil
}

// compareDeclaration returns an error unless geodns would serve a zone as BIND does. r is zero if geodns would not serve it.
// namesakes are the files with the declared name.
func (s *Setup) compareDeclaration(d bind.Declaration, r zonedir.Result, namesakes []string) error {
	zone := hostName([]byte(d.Zone))
	isRead := func(file string) bool {
		return slices.ContainsFunc(append([]string{r.File}, r.Stats.Files...), func(read string) bool { return realPath(read) == realPath(file) })
	}
	isHere := r.File != "" || namesakes != nil
	switch {
	case !isHere && d.Limit != nil:
		return nil // a private zone stays with BIND
	case !isHere && d.IsSecondary:
		return fmt.Errorf("%s makes BIND a secondary for %s, which geodns would not be, so nothing was written; "+
			"delete the zone's statement if you no longer need it, or use %s", d.At, zone, useImport)
	case !isHere:
		return fmt.Errorf("%s serves %s from %s, which is not here, so nothing was written; "+
			"copy that file here, or delete the zone's statement if you no longer need it, or use %s", d.At, zone, d.File, useImport)
	case d.IsInView:
		return fmt.Errorf("%s has %s in a view that is not for everyone, so nothing was written; separate the views with %s", d.Limit, zone, useImport)
	case d.Limit != nil:
		return fmt.Errorf("%s limits who may query %s, but geodns would serve %s to everyone, so nothing was written; "+
			"move the zone's file out of this directory, or keep such limits with %s", d.Limit, zone, cmp.Or(r.File, d.File), useImport)
	case d.IsSigned:
		return refuseWithoutKeys(fmt.Sprintf("%s has BIND sign %s", d.At, zone), "turn that off")
	case namesakes == nil, r.File != "" && slices.ContainsFunc(namesakes, isRead):
		return nil
	case r.File != "":
		return fmt.Errorf("%s serves %s from %s, but geodns would serve %s, so nothing was written; replace that file with BIND's", d.At, zone, d.File, r.File)
	}
	return fmt.Errorf("%s serves %s from %s, but geodns would not, so nothing was written; "+
		"move it to %s, or if several zones share it, give each a symbolic link with such a name", d.At, zone, d.File, s.fileFor(d.Zone))
}

// refuseSigned returns an error if a zone file has a signed copy beside it, as BIND and its tools write it.
func (s *Setup) refuseSigned() error {
	for _, r := range s.existing {
		if signed := r.File + ".signed"; !osfile.IsAbsent(signed) {
			return refuseWithoutKeys(signed+" shows that "+hostName([]byte(r.Apex))+" is signed", "delete that file")
		}
	}
	return nil
}

func refuseWithoutKeys(evidence, unsign string) error {
	return fmt.Errorf("%s, and resolvers would reject the domain without its keys, so nothing was written; "+
		"keep the keys with %s, or %s if the registrar has no DS record", evidence, useImport, unsign)
}

// listFilesByName returns the paths of the files below dir, by their last part.
func listFilesByName(dir string) map[string][]string {
	files := map[string][]string{}
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error { // an unreadable folder counts as empty
		switch {
		case err != nil:
		case e.IsDir() && e.Name() == ".git":
			return fs.SkipDir
		case !e.IsDir():
			files[e.Name()] = append(files[e.Name()], path)
		}
		return nil
	})
	return files
}

// listBINDConfiguration returns named.conf and the parts into which distributions split it.
func listBINDConfiguration(files map[string][]string) (list []string) {
	for name, paths := range files {
		if strings.HasPrefix(name, "named.") && strings.Contains(name, ".conf") {
			list = append(list, paths...)
		}
	}
	slices.Sort(list)
	return list
}
