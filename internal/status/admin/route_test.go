package admin

import (
	"testing"

	"geodns/internal/cluster/fleet"
)

func TestCutOff(t *testing.T) {
	with := func(peers ...fleet.Server) []fleet.Server {
		return append(peers, fleet.Server{Site: "lon", Self: true, Heard: true})
	}
	neighbour, heard, silent := fleet.Server{Site: "lon", Heard: true}, fleet.Server{Site: "nyc", Heard: true}, fleet.Server{Site: "sin"}
	for name, c := range map[string]struct {
		servers              []fleet.Server
		lost, isolated, want bool
	}{
		"no fleet, anchors lost":      {lost: true, want: true},
		"no fleet, mistyped anchors":  {isolated: true},
		"the last survivor":           {servers: with(silent, silent)},
		"anchors and nodes are dead":  {servers: with(heard, silent), lost: true, isolated: true},
		"the fleet has only one site": {servers: with(neighbour), lost: true, isolated: true},
		"the site is cut off":         {servers: with(neighbour, silent), lost: true, want: true},
		"restarted while cut off":     {servers: with(), isolated: true, want: true},
	} {
		if got := cutOff(c.lost, c.isolated, c.servers); got != c.want {
			t.Errorf("%s: cutOff is %t, want %t", name, got, c.want)
		}
	}
}
