package zonedir

import (
	"path"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
)

// Claim is a file that another name server may be serving as a zone.
type Claim struct {
	// Name is the file's path from the directory.
	Name string
	// Zone is "" unless the file's text or name states it.
	Zone wire.Domain
}

// stockFiles come with the packages of BIND, for zones that only a resolver needs.
var stockFiles = strings.Fields(`db.0 db.127 db.255 127.0.0.zone db.local db.empty db.localhost empty.db empty.zone localhost.zone localdomain.zone
	localhost.rev localhost-forward.db localhost-reverse.db named.localhost named.loopback
	named.empty named.local named.broadcast named.zero named.ip6.local`)

// ListClaims returns the files in a directory that have an SOA record, sorted by name. It leaves out backups, includes,
// documents and BIND's stock files. names is as in Layout. A directory that cannot be read has none.
func ListClaims(dir string, names map[string]string) (claims []Claim) {
	f := NewFinder(dir, Layout{Names: names, Detect: true})
	files, err := f.Files()
	if err != nil {
		return nil
	}
	for _, c := range f.last.notable {
		word, _ := stem(c.name)
		isUnnamed := c.why == nameless && !marksCopy(word) // such as db.template
		if isUnnamed || c.why == outranked {
			files = append(files, c.name)
		}
	}
	slices.Sort(files)
	for _, name := range files {
		o := f.expand(f.last, name)
		if !o.SOA || slices.Contains(stockFiles, path.Base(name)) {
			continue
		}
		claim := Claim{Name: name, Zone: f.judge(name, &o, false).zone}
		// People shorten example.org to example.db, so one label in a file's name states no zone.
		if o.Zone == "" && claim.Zone != "" && wire.Labels([]byte(claim.Zone)) < 2 {
			claim.Zone = ""
		}
		claims = append(claims, claim)
	}
	return claims
}
