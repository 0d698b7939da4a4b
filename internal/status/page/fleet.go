package page

import (
	"image"
	"slices"

	"geodns/internal/control"
)

// shownServers limits the servers that the map draws at one site.
const shownServers = 4

type fleetRow struct {
	control.FleetServer
	View *view
}

func (r fleetRow) State() string                       { return r.FleetServer.State() }
func (r fleetRow) Serial() folded[control.FleetSerial] { return fold(r.OtherSerials, 2) }

// fleetRows returns the servers of the fleet, those with problems first.
func (v *view) fleetRows() []fleetRow {
	if v.Fleet == nil {
		return nil
	}
	var ill, well []fleetRow
	for _, s := range v.Fleet.Servers {
		if s.State() == "ok" {
			well = append(well, fleetRow{s, v})
		} else {
			ill = append(ill, fleetRow{s, v})
		}
	}
	return slices.Concat(ill, well)
}

func (v *view) FleetList() folded[fleetRow]       { return fold(v.fleetRows(), shownRows) }
func (v *view) DisputeList() folded[control.Vote] { return fold(v.Fleet.Disputes, shownRows) }

// serverMark is a name server on the map.
type serverMark struct {
	Box         image.Rectangle
	Name, State string
}

// serverMarks draws the servers of each site as a row of squares beside its pin.
func (v *view) serverMarks() (marks []serverMark) {
	const size, gap = 16, 3
	drawn := map[image.Point]int{}
	for _, s := range v.fleetRows() {
		if s.At == nil {
			continue
		}
		if at := Project(*s.At); drawn[at] < shownServers {
			x := pinRadius + drawn[at]*(size+gap)
			if at.X > mapWidth-pinRadius-shownServers*(size+gap) {
				x = -x - size
			}
			marks = append(marks, serverMark{image.Rect(0, 0, size, size).Add(at).Add(image.Pt(x, -size/2)), s.Name, s.State()})
			drawn[at]++
		}
	}
	return marks
}
