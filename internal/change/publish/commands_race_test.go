package publish

import (
	"testing"
	"time"

	"geodns/internal/dns/zone"
	"geodns/internal/health"
)

// Regression: a zone missed a drain that was set after its _state records were made, but before it
// was served.
func TestDrainDuringPublication(t *testing.T) {
	s := newServer(t)
	s.o.Rules, s.o.Secondaries = transferable, draining{s: s}
	s.put(zoneOf(t, "z.example.", revisedDeclarations+failovers(0, 1, "")))
	if got := s.served("z.example.").Steering.Commands; len(got) != 1 {
		t.Errorf("the zone publishes %v, want the drain", got)
	}
}

// draining sets a drain while a version is being published.
type draining struct {
	standalone
	s *server
}

func (d draining) Numbered(*zone.Zone) {
	d.s.RecoverDrains(nil, health.Drains{{Name: "lon", From: time.Now()}})
	d.s.State.All()
}
