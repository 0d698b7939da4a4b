package daemon

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/monitor"
	"geodns/internal/zonestore"
)

// Regression: a zone that had many failovers and sorted first used up the whole quota of stored
// failover targets.
func TestSidesTakeTurns(t *testing.T) {
	zones := map[string][]steer.SavedRule{}
	add := func(zone string, n int) {
		for i := range n {
			zones[zone] = append(zones[zone], steer.SavedRule{Rule: fmt.Appendf(nil, "\x01\x06n%05d", i), Side: steer.FailoverState{Step: "nyc"}})
		}
	}
	add("a.example.", maxStoredFailovers+200)
	add("b.example.", 3)
	add("c.example.", 40)
	got := map[string]int{}
	for _, st := range failoverStates(zones, 0) {
		got[st.Zone]++
	}
	if want := map[string]int{"a.example.": maxStoredFailovers - 43, "b.example.": 3, "c.example.": 40}; fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("sides by zone: %v, want %v", got, want)
	}
}

// Regression: if one zone's checks exceeded the storage limit, no node health or steering state was
// stored at all.
func TestHugeChecks(t *testing.T) {
	store, err := zonestore.Open(filepath.Join(t.TempDir(), "geodns.db"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	const small, huge = 3, 40
	m := monitor.New(monitor.Options{Allowed: func(netip.Addr, bool) string { return "" }, Log: slog.New(slog.DiscardHandler)})
	var before []monitor.SavedVerdict
	programs := []*steer.Program{{}, {}}
	for i := range small + huge {
		path, p, zone := "/", programs[0], "b.example."
		if i >= small {
			path, p, zone = "/"+strings.Repeat("x", 1<<20), programs[1], "a.example."
		}
		c := steertxt.Check{Type: steertxt.CheckHTTP, Path: fmt.Sprint(path, i), Every: time.Minute, Fall: 3, Rise: 2}
		addr := netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})
		p.Checks = append(p.Checks, steer.Check{Name: "web", Zone: zone, Check: c})
		p.Targets = append(p.Targets, steer.Target{Addr: addr, Check: len(p.Checks) - 1, Own: true})
		before = append(before, monitor.SavedVerdict{Key: monitor.Key{Addr: addr, Check: c.String()}, Target: health.Target{State: health.Down, Seen: time.Now()}})
	}
	m.Restore(before)
	m.Bind(programs[1], nil)
	m.Bind(programs[0], nil)
	var log bytes.Buffer
	s := &stateStore{instance: &instance{store: store, log: slog.New(slog.NewTextHandler(&log, nil)), probes: probes{monitor: m}}}
	all := conditions.SavedState{}
	all.Zones = map[string][]steer.SavedRule{"b.example.": {{Rule: []byte("\x03\x02db"), Away: []string{"site lon"}}}}
	for range 2 {
		if err := s.Save(all); err != nil {
			t.Fatal(err)
		}
	}
	verdicts, err := store.Verdicts()
	stored := 0
	for _, v := range verdicts {
		if len(v.Check) < 1000 {
			stored++
		}
	}
	if again, loadErr := s.Load(); err != nil || loadErr != nil || stored != small || len(verdicts) != small+31 || len(again.Zones["b.example."]) != 1 {
		t.Errorf("stored: %d small checks of %d verdicts, %v; memory %v, %v", stored, len(verdicts), err, again.Zones, loadErr)
	}
	if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "nodes=9 zone=a.example.") {
		t.Errorf("logged %.1000s", text)
	}
}
