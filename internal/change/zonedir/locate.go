package zonedir

import (
	"fmt"
	"path/filepath"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// addPosition names the line of a Risk's record, which may be in another zone's file. e may be nil.
func (t *reconciler) addPosition(e *publish.RiskError, readings []reading) {
	if e == nil || e.Record == nil {
		return
	}
	if at, found := t.locate(e.Record, readings); found {
		e.Harm += fmt.Sprintf(" (see %s:%d)", at.File, at.Line)
	}
}

// locate returns where the files have a record. It parses the zone's file again, because a version keeps no positions.
func (t *reconciler) locate(wanted *publish.Record, readings []reading) (at zonefile.Pos, found bool) {
	name := t.owners[wanted.Zone]
	for i := range readings {
		if readings[i].Apex == wanted.Zone && !readings[i].absent {
			name = readings[i].Name
		}
	}
	file := filepath.Join(t.path, name)
	open := Reopener(t.root, file)
	f, err := open(file)
	if err != nil {
		return at, false
	}
	defer f.Close()
	origin, _ := t.places.named().Origin(name) // the file has been read with the same result
	detect := t.places.named().Detect
	options := zonefile.Options{File: file, Origin: origin, FollowSOA: detect, SearchAbove: detect, Open: open, MaxSize: t.MaxSize}
	key := zone.RecordKey(&wanted.RR)
	_, _ = zonefile.Parse(f, options, func(rr *wire.RR, pos zonefile.Pos) error {
		if rr.Type != wanted.Type || !wire.EqualFold(rr.Owner, wanted.Owner) || zone.RecordKey(rr) != key {
			return nil
		}
		at, found = pos, true
		return zonefile.ErrStop
	}, func(zonefile.Finding) {})
	return at, found
}
