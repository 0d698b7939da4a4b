package live

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/plain"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// readExport adds the names and types of a zone file. The file need not be a valid zone, since providers
// omit the SOA, or put a CNAME at the apex. zones has parents before their children.
func (q questions) readExport(path string, zones []*zone.Zone, gaps *plain.Gaps) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("cannot read the export: %w", err)
	}
	origin := exportOrigin(path, text, zones)
	used := 0
	addRecord := func(rr *wire.RR, pos zonefile.Pos) error {
		i := slices.IndexFunc(zones, func(z *zone.Zone) bool { return z.Contains(rr.Owner) })
		if i < 0 {
			// If only a subdomain moves, the rest of the export stays where it is.
			if origin == nil || !wire.HasSuffix(rr.Owner, origin) {
				gaps.Add(plain.Skipped, "%s: %s is in none of the zones; correct the name, or add its zone", pos, wire.NameString(rr.Owner))
			}
			return nil
		}
		used++
		if _, isAlias := alias.Declaration(zones[i], rr); isAlias {
			q.add(string(alias.NameOf(zones[i], rr)), wire.TypeA)
		} else if isCompared(zones[i], rr) {
			q.add(string(rr.Owner), rr.Type)
		}
		return nil
	}
	_, err = zonefile.Parse(bytes.NewReader(text), zonefile.Options{File: path, Origin: origin}, addRecord, func(f zonefile.Finding) {
		if f.Severity == zonefile.Error {
			gaps.Add(plain.Skipped, "%s", f)
		}
	})
	if err == nil && used == 0 {
		return fmt.Errorf("%s has no record of these zones; export the zone in BIND's format, and begin the file with a line such as $ORIGIN %s",
			path, wire.NameString(zones[0].Apex()))
	}
	return err
}

// exportOrigin returns the zone that the relative names of an export belong to, or nil if that is unknown.
func exportOrigin(path string, text []byte, zones []*zone.Zone) []byte {
	if stated := zonefile.ReadOutline(bytes.NewReader(text)).Zone; stated != "" {
		return []byte(stated)
	}
	file := strings.ToLower(filepath.Base(path))
	for _, z := range zones {
		name := strings.TrimSuffix(wire.NameString(z.Apex()), ".")
		if name == file || name+filepath.Ext(file) == file {
			return z.Apex()
		}
	}
	if top := zones[0]; top.Contains(zones[len(zones)-1].Apex()) {
		return top.Apex()
	}
	return nil
}
