package persist

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/monitor/monitortest"
	"geodns/internal/zonestore"
	"geodns/tests/harness/suite"
)

// Drains and failover steps are stored compatibly with older releases, in both directions.
// This release loses no targets even if there are too many to store as commands.
func TestKnownOfOtherReleases(t *testing.T) {
	s := testState(t, slog.New(slog.DiscardHandler), monitor.New(monitor.Options{}))
	begin := time.UnixMicro(1_800_000_000_000_000).UTC()
	side := zonestore.Entry{
		Key: zonestore.Key{Zone: "a.example.", Subject: "rule A,AAAA", Name: "db.a.example.", Kind: "active"}, Value: "nyc",
		From: begin, Until: begin.Add(time.Hour), By: "command", Reason: "test",
	}
	drain := zonestore.Entry{Key: zonestore.Key{Subject: "site or node", Name: "lon", Kind: "drain"}, From: begin}
	other := zonestore.Entry{Key: zonestore.Key{Subject: "server", Name: "transfer.allow", Kind: "strips"}}
	if err := s.DB.ReplaceEntries([]zonestore.Entry{side, drain, other}, nil); err != nil {
		t.Fatal(err)
	}
	const db = "\x03\x02db"
	if err := s.DB.SetVerdicts(nil, []byte(`{"Zones":{"a.example.":[{"Rule":"AwJkYg==","Away":["site lon"]}]},"Spill":[{"Zone":"a.example.","Name":"lon","Node":false,"Capacity":9,"Share":0.5}]}`)); err != nil {
		t.Fatal(err)
	}
	all, err := s.Load()
	if err != nil || len(all.Drains) != 1 || all.Drains[0] != (health.Drain{Name: "lon", From: begin}) || len(all.Spill) != 1 || all.Spill[0].Share != 0.5 || all.Spill[0].Name != "lon" {
		t.Errorf("Load = %+v, %v; want a drain of lon and its share of 0.5", all, err)
	}
	if list := all.Zones["a.example."]; len(list) != 1 || string(list[0].Rule) != db || len(list[0].Away) != 1 ||
		list[0].Side != (steer.FailoverState{Step: "nyc", Since: begin, Back: begin.Add(time.Hour), By: "command", Reason: "test", Commands: 1}) {
		t.Errorf("the loaded rules are %+v, want db on nyc by one command", list)
	}
	if was := s.commands; s.Save(all) != nil || len(was) != 2 || &was[0] != &s.commands[0] {
		t.Error("Save of unchanged commands failed or wrote them again")
	}
	s.commands = nil
	if err := s.Save(all); err != nil {
		t.Fatal(err)
	}
	states, err := s.DB.Entries()
	if err != nil || fmt.Sprint(states) != fmt.Sprint([]zonestore.Entry{other, drain, side}) {
		t.Errorf("stored as commands: %v, %v", states, err)
	}
	list := []steer.SavedRule{all.Zones["a.example."][0]}
	all.Zones["a.example."] = list
	list[0].Side.Commands, list[0].Side.Turns = 2, 1
	if err := s.Save(all); err != nil {
		t.Fatal(err)
	}
	if again, err := s.Load(); err != nil || again.Zones["a.example."][0].Side != list[0].Side {
		t.Errorf("stored was %+v, and is %+v, %v", list[0].Side, again.Zones["a.example."], err)
	}
	for i := range maxStoredFailovers + 3 {
		all.Zones["b.example."] = append(all.Zones["b.example."], steer.SavedRule{Rule: fmt.Appendf(nil, "\x01\x06n%05d", i), Side: steer.FailoverState{Step: "nyc"}})
	}
	if err := s.Save(all); err != nil {
		t.Fatal(err)
	}
	again, err := s.Load()
	if err != nil || len(again.Drains) != 1 || len(again.Zones["b.example."]) != maxStoredFailovers+3 || again.Zones["b.example."][maxStoredFailovers+2].Side.Step != "nyc" {
		t.Errorf("Load returned %d of %d failovers and the error %v; want all of them unchanged, and the drain", len(again.Zones["b.example."]), maxStoredFailovers+3, err)
	}
	if err := s.Save(conditions.SavedState{}); err != nil {
		t.Fatal(err)
	}
	if states, err := s.DB.Entries(); err != nil || len(states) != 1 {
		t.Errorf("Entries after saving an empty state = %v, %v; want only the entry of an unknown kind", states, err)
	}
}

// If only one of Save's two writes succeeds, the old failover step must not come back with a
// higher rank.
func TestPartialSaveInventsNoDecision(t *testing.T) {
	s := testState(t, slog.New(slog.DiscardHandler), monitor.New(monitor.Options{}))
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

// Regression: a zone that had many failovers and sorted first used up the whole quota of stored
// failover steps.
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
		t.Errorf("stored failovers by zone: %v, want %v", got, want)
	}
}

// Regression: if one zone's checks exceeded the storage limit, no node health or steering state was
// stored at all.
func TestHugeChecks(t *testing.T) {
	suite.Slow(t)
	const small, huge = 3, 40
	m := monitor.New(monitor.Options{Prober: monitortest.Prober(nil), Log: slog.New(slog.DiscardHandler)})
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
	s := testState(t, slog.New(slog.NewTextHandler(&log, nil)), m)
	all := conditions.SavedState{}
	all.Zones = map[string][]steer.SavedRule{"b.example.": {{Rule: []byte("\x03\x02db"), Away: []string{"site lon"}}}}
	for range 2 {
		if err := s.Save(all); err != nil {
			t.Fatal(err)
		}
	}
	verdicts, err := s.DB.Verdicts()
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
