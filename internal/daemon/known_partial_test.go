package daemon

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/monitor"
	"geodns/internal/zonestore"
)

// If only one of Save's two writes succeeds, the old failover target must not come back with a
// higher rank.
func TestPartialSaveInventsNoDecision(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	store, err := zonestore.Open(filepath.Join(t.TempDir(), "geodns.db"), log)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	s := &stateStore{instance: &instance{store: store, log: log, probes: probes{monitor: monitor.New(monitor.Options{})}}}
	save := func(step string, turns uint64, drains ...health.Drain) error {
		side := steer.FailoverState{Step: step, Turns: turns, Since: time.Unix(1_800_000_000+int64(turns), 0)}
		all := conditions.SavedState{Drains: drains}
		all.Zones = map[string][]steer.SavedRule{"a.example.": {{Rule: []byte("\x01\x02db"), Side: side}}}
		return s.Save(all)
	}
	if err := save("lon", 1); err != nil {
		t.Fatal(err)
	}
	if save("nyc", 2, health.Drain{}) == nil { // stands in for any failure to write the commands
		t.Fatal("a drain without a name was stored")
	}
	all, err := s.Load()
	if err != nil {
		t.Fatal(err)
	}
	if got := all.Zones["a.example."][0].Side; got.Step == "lon" && got.Turns > 1 {
		t.Errorf("restored lon (0, %d), want lon (0, 1) or nyc (0, 2)", got.Turns)
	}
}
