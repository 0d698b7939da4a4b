package releases

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// state is what a server shows of its store. The types are declared here, so that renaming a JSON
// field of the product fails the test.
type state struct {
	Drains  []drain
	Sides   []side
	Targets []probed
	Answers map[string]string
	Zones   map[string]*zoneState
}

type drain struct {
	Name, Zone, Reason string
	From, Until        time.Time
	ByPrimary          bool   `json:"by-primary"`
	Owner              string `json:",omitempty"`
}

type side struct {
	Name, Step string
	Since      time.Time
}

type probed struct {
	Address, Verdict string
	Since            time.Time
}

type zoneState struct {
	Serial   uint32
	Records  []string // by AXFR, sorted
	Versions []version
	IXFR     []string // from the oldest version
}

type version struct {
	Serial, From   uint32
	At             time.Time
	Origin, By     string
	Note           string
	Added, Deleted int
	Del, Add       []string
	Export         []string
}

var steered = []string{"www.steer.example.", "db.steer.example.", "moved.steer.example."}

func (s *server) nodes() (st state) {
	st = decode[struct{ Nodes state }](s, "status?all=true").Nodes
	for i, d := range st.Drains {
		st.Drains[i].From, st.Drains[i].Until = second(d.From), second(d.Until)
	}
	for i, x := range st.Sides {
		st.Sides[i].Since = second(x.Since)
	}
	return st
}

func second(t time.Time) time.Time { return t.UTC().Truncate(time.Second) }

// serials returns the zones that are being served.
func (s *server) serials() map[string]uint32 {
	type listed struct {
		Zone, State string
		Serial      uint32
	}
	all := map[string]uint32{}
	for _, z := range decode[[]listed](s, "zones") {
		if z.State == "serving" {
			all[z.Zone] = z.Serial
		}
	}
	return all
}

// state collects everything. Zones are omitted unless the server has transfers.
func (s *server) state(transfers bool) state {
	st := s.nodes()
	st.Answers, st.Zones = map[string]string{}, map[string]*zoneState{}
	for _, name := range steered {
		st.Answers[name] = s.addresses(name)
	}
	if !transfers {
		return st
	}
	// A zone takes several requests to read, and a start may give it a new version in the background.
	s.until("each zone has one serial while it is read", func() bool {
		serials := s.serials()
		for name, serial := range serials {
			st.Zones[name] = s.readZone(name, serial)
		}
		return maps.Equal(serials, s.serials())
	})
	return st
}

func (s *server) readZone(name string, serial uint32) *zoneState {
	z := &zoneState{Serial: serial, Records: slices.Compact(slices.Sorted(slices.Values(s.transfer(name, 0))))}
	z.Versions = decode[struct{ Versions []version }](s, "zones/"+name+"/history?n=1000").Versions
	for i := range z.Versions {
		v := &z.Versions[i]
		change := decode[version](s, fmt.Sprintf("zones/%s/history/%d", name, v.Serial))
		v.At, v.Del, v.Add = second(v.At), change.Del, change.Add
		for line := range strings.Lines(s.get(fmt.Sprintf("zones/%s/export?serial=%d", name, v.Serial))) {
			if fields := strings.Fields(line); len(fields) > 0 && line[0] != ';' {
				v.Export = append(v.Export, strings.Join(fields, " "))
			}
		}
		slices.Sort(v.Export)
	}
	if n := len(z.Versions); n > 1 {
		z.IXFR = s.transfer(name, z.Versions[n-1].Serial)
	}
	return z
}
