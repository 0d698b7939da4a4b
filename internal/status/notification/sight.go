package notification

import (
	"slices"

	"geodns/internal/control"
)

// This file decides what a server knows at first hand, and so what it may report or call over.

// findStandIns notes the other members' incidents that this server must report, because those members fail to.
func (t *tracker) findStandIns(v view) {
	t.standsIn = map[string]bool{}
	for _, x := range v.incidents {
		if v.peers[x.ID][x.ReportedBy].failsToSend() || v.peers[x.Cause][x.ReportedBy].failsToSend() {
			t.standsIn[x.ID] = true
		}
	}
}

func (c claim) failsToSend() bool { return c.Willing && c.Tries > 0 }

// dropHearsay leaves out the incidents that other members report themselves, with more detail.
func (t *tracker) dropHearsay(all []control.Incident) []control.Incident {
	return slices.DeleteFunc(slices.Clone(all), func(x control.Incident) bool { return x.ReportedBy != "" && !t.standsIn[x.ID] })
}

// mayEnd reports whether this server can tell that an incident is over, once no server sees it. For example, a server
// that never saw a full disk cannot tell that there is room again.
func (e *entry) mayEnd(self string, peers map[string]claim, v view) bool {
	witnessLeft := v.now.Sub(e.seen) > keep && !slices.Contains(v.silent, e.Last.By)
	return e.witness || e.Last.By == self || peers[e.Last.By].failsToSend() || witnessLeft
}
