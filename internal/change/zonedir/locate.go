package zonedir

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// addPositions names the line of each Risk's record, which may be in another zone's file.
func (t *reconciler) addPositions(open []*contender, readings []reading) {
	wanted := map[wire.Domain]map[string][]*publish.RiskError{} // by zone and zone.RecordKey
	for _, c := range open {
		if c.Risk == nil || c.Risk.Record == nil {
			continue
		}
		apex, key := c.Risk.Record.Zone, zone.RecordKey(&c.Risk.Record.RR)
		if wanted[apex] == nil {
			wanted[apex] = map[string][]*publish.RiskError{}
		}
		wanted[apex][key] = append(wanted[apex][key], c.Risk)
	}
	if len(wanted) == 0 {
		return
	}
	files := maps.Clone(t.owners)
	for i := range readings {
		if !readings[i].absent {
			files[readings[i].Apex] = readings[i].Name
		}
	}
	for apex, risks := range wanted {
		t.parseAgain(t.root, files[apex], func(rr *wire.RR, at zonefile.Pos) error {
			key := zone.RecordKey(rr)
			for _, e := range risks[key] {
				e.AddPlace(fmt.Sprintf("%s:%d", at.File, at.Line))
			}
			if delete(risks, key); len(risks) == 0 {
				return zonefile.ErrStop
			}
			return nil
		})
	}
}

// Locate returns the file and line of a record, or "". It must not run during a scan.
func (d *Dir) Locate(r *publish.Record) (place string) {
	root, err := os.OpenRoot(d.path)
	if err != nil {
		return ""
	}
	defer root.Close()
	key := zone.RecordKey(&r.RR)
	d.parseAgain(root, d.owners[r.Zone], func(rr *wire.RR, at zonefile.Pos) error {
		if zone.RecordKey(rr) != key {
			return nil
		}
		place = fmt.Sprintf("%s:%d", at.File, at.Line)
		return zonefile.ErrStop
	})
	return place
}

// parseAgain calls f with the records of a file, because a version keeps no positions. The file's errors are reported elsewhere.
func (d *Dir) parseAgain(root *os.Root, name string, f func(*wire.RR, zonefile.Pos) error) {
	path := filepath.Join(d.path, name)
	open := Reopener(root, path)
	file, err := open(path)
	if err != nil {
		return
	}
	defer file.Close()
	origin, _ := d.places.named().Origin(name)
	detect := d.places.named().Detect
	options := zonefile.Options{File: path, Origin: origin, FollowSOA: detect, SearchAbove: detect, Open: open, MaxSize: d.MaxSize}
	_, _ = zonefile.Parse(file, options, f, func(zonefile.Finding) {})
}
