package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/snapshot"
)

// listedZones chooses the zones to show: those with problems, recently changed ones, then any.
func listedZones(s *survey) map[string]bool {
	names := map[string]bool{}
	add := func(list ...string) bool {
		for _, name := range first(list, maxZones-len(names)) {
			names[name] = true
		}
		return len(names) < maxZones
	}
	add(s.unavailable...)
	for _, z := range s.Status.Broken {
		add(z.Name)
	}
	for _, p := range s.Peers.Peers {
		for _, z := range p.List {
			add(z.Zone)
		}
	}
	// The fleet's catalog is not counted as a zone, so it is listed only if it has a problem.
	isCatalog := func(name string) bool { return name == s.Catalog }
	add(slices.DeleteFunc(s.Recent.list(), isCatalog)...)
	for z := range s.Snapshot.Zones.Each {
		if name := wire.NameString(z.Apex()); !isCatalog(name) && !add(name) {
			break
		}
	}
	return names
}

// zoneCount returns the number of zones. Like the status, it leaves out the fleet's catalog.
func zoneCount(in *Input) int {
	zones := in.Snapshot.Zones
	if in.Catalog != "" && zones.Named(zonefile.Apex(in.Catalog)) != nil {
		return zones.Len() - 1
	}
	return zones.Len()
}

// addZones adds the zones, with their past changes and upcoming expiries.
func addZones(s *survey, o *control.Overview) {
	zones := first(s.Zones(listedZones(s)), maxZones)
	o.NameServers, o.Zones = nameServers(s), []control.ZoneView{}
	for _, z := range zones {
		v := control.ZoneView{Name: cmp.Or(short(z.Name), z.File), Serial: z.Serial, Records: z.Records, Changed: z.Loaded}
		v.Level, v.State = zoneState(s, &z)
		v.State += signing(s.Snapshot, z.Name)
		for i, version := range s.Versions(z.Name) {
			by := strings.TrimSpace(version.Origin + " " + version.By)
			if version.Origin == "file" {
				by = "zone file"
			}
			if version.Commit != "" {
				by += ", after commit " + version.Commit
			}
			if i == 0 {
				v.Changed, v.By = version.At, by
			}
			if !version.Initial {
				text := fmt.Sprintf("changed: %s added, %d removed", humanize.Count(version.Added, "record"), version.Deleted)
				if version.DiffOmitted {
					text = "changed"
				}
				o.Changes = append(o.Changes, control.Event{At: version.At, Subject: v.Name, Text: text, By: by})
			}
		}
		if c := z.Copy; c != nil && c.Error != "" && c.Expires.After(s.Now) {
			o.Next = append(o.Next, control.Event{At: c.Expires, Subject: v.Name, Text: "expires unless a primary responds"})
		}
		o.Zones = append(o.Zones, v)
	}
	slices.SortFunc(o.Zones, func(a, b control.ZoneView) int {
		return cmp.Or(control.WorstFirst(a.Level, b.Level), cmp.Compare(a.Name, b.Name))
	})
}

func zoneState(s *survey, z *control.Zone) (control.Level, string) {
	switch {
	case z.State == control.StateKept:
		return control.LevelWarning, "file " + fileFault(z)
	case z.State != control.StateServing:
		return control.LevelCritical, "not served: " + z.State
	case z.Copy != nil && z.Copy.Error != "":
		return control.LevelWarning, "cannot refresh: " + z.Copy.Error
	case z.Copy != nil:
		return control.LevelOK, "secondary zone"
	case len(z.Notified) == 0:
		return control.LevelOK, "no secondaries"
	}
	level := control.LevelOK
	var notes []string
	for _, p := range s.Peers.Peers {
		i := slices.IndexFunc(p.List, func(x control.PeerZone) bool { return x.Zone == z.Name })
		switch {
		case i >= 0 && p.List[i].State != control.PeerInSync:
			notes = append(notes, fmt.Sprintf("%s on %s for %s", p.List[i].State, p.Label(),
				humanize.Span(s.Now.Sub(due.Later(p.List[i].Since, s.Status.Started)))))
		case i >= 0 || !p.Silent.IsZero() || p.ListAll > len(p.List):
			notes = append(notes, "unknown on "+p.Label())
		default:
			continue
		}
		if fault, _ := s.fleet.judgePeer(&p); fault != noPeerFault && fault != peerCatchesUp {
			level = control.LevelWarning
		}
	}
	return level, cmp.Or(join(notes), "in sync")
}

// signing returns what to add to a zone's state if it is signed.
func signing(snap *snapshot.Snapshot, name string) string {
	if name != "" {
		if z := snap.Zones.Named(zonefile.Apex(name)); z != nil && z.Zone != nil && z.Zone.Signed() {
			return "; signed"
		}
	}
	return ""
}
