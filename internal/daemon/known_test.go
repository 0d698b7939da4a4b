package daemon

import (
	"fmt"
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

// Drains and failover targets are stored compatibly with the previous release, in both directions.
// This release loses no targets even if there are too many to store as commands.
func TestKnownOfOtherReleases(t *testing.T) {
	store, err := zonestore.Open(filepath.Join(t.TempDir(), "geodns.db"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	s := &stateStore{instance: &instance{store: store, log: slog.New(slog.DiscardHandler), probes: probes{monitor: monitor.New(monitor.Options{})}}}
	begin := time.UnixMicro(1_800_000_000_000_000).UTC()
	side := zonestore.Entry{
		Key: zonestore.Key{Zone: "a.example.", Subject: "rule A,AAAA", Name: "db.a.example.", Kind: "active"}, Value: "nyc",
		From: begin, Until: begin.Add(time.Hour), By: "command", Reason: "test",
	}
	drain := zonestore.Entry{Key: zonestore.Key{Subject: "site or node", Name: "lon", Kind: "drain"}, From: begin}
	other := zonestore.Entry{Key: zonestore.Key{Subject: "server", Name: "transfer.allow", Kind: "strips"}}
	if err := store.ReplaceEntries([]zonestore.Entry{side, drain, other}, nil); err != nil {
		t.Fatal(err)
	}
	const db = "\x03\x02db"
	if err := store.SetVerdicts(nil, []byte(`{"Zones":{"a.example.":[{"Rule":"AwJkYg==","Away":["site lon"]}]},"Spill":[{"Zone":"a.example.","Name":"lon","Node":false,"Capacity":9,"Share":0.5}]}`)); err != nil {
		t.Fatal(err)
	}
	all, err := s.Load()
	if err != nil || len(all.Drains) != 1 || all.Drains[0] != (health.Drain{Name: "lon", From: begin}) || len(all.Spill) != 1 || all.Spill[0].Share != 0.5 || all.Spill[0].Name != "lon" {
		t.Errorf("%+v, %v", all, err)
	}
	if list := all.Zones["a.example."]; len(list) != 1 || string(list[0].Rule) != db || len(list[0].Away) != 1 ||
		list[0].Side != (steer.FailoverState{Step: "nyc", Since: begin, Back: begin.Add(time.Hour), By: "command", Reason: "test", Commands: 1}) {
		t.Errorf("%+v", list)
	}
	if was := s.commands; s.Save(all) != nil || len(was) != 2 || &was[0] != &s.commands[0] {
		t.Error("what was stored is stored again")
	}
	s.commands = nil
	if err := s.Save(all); err != nil {
		t.Fatal(err)
	}
	states, err := store.Entries()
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
		t.Errorf("%d sides of %d, %v", len(again.Zones["b.example."]), maxStoredFailovers+3, err)
	}
	if err := s.Save(conditions.SavedState{}); err != nil {
		t.Fatal(err)
	}
	if states, err := store.Entries(); err != nil || len(states) != 1 {
		t.Errorf("nothing is known, and stored is %v, %v", states, err)
	}
}
