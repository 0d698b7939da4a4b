package publish

import (
	"strings"
	"testing"
	"time"

	"geodns/internal/dns/zone"
	"geodns/internal/health"
	"geodns/internal/steer/conditions"
)

const beforeRename = fileSites + fileRecords + "get._steer TXT \"v=steer2; check=none\"\n"

func afterRename(t *testing.T) *zone.Zone {
	return zoneOf(t, "a.example.", strings.ReplaceAll(beforeRename, "lon", "lhr"))
}

// A secondary that gets only the version with the new name must have the drain.
func TestRenamingVersionCarriesDrain(t *testing.T) {
	s := newServer(t)
	s.commands()
	s.put(zoneOf(t, "a.example.", beforeRename))
	if _, err := s.Drain(conditions.DrainOrder{Name: "lon", For: time.Hour, Reason: "new switch"}); err != nil {
		t.Fatal(err)
	}
	s.State.All()
	want := DrainsOf(s.served("a.example.").Program(), "a.example.")[0]
	want.Name = "lhr"
	s.put(afterRename(t))
	s.want("a.example.", "get", "198.51.100.1")
	version := s.served("a.example.")
	if got := DrainsOf(version.Program(), "a.example."); len(got) != 1 || got[0] != want {
		t.Errorf("the version carries the drains %+v, want only %+v", got, want)
	}
	if s.State.All(); s.served("a.example.").Zone != version.Zone {
		t.Error("the drain caused another version, want none")
	}
}

// A secondary serves a version before it reads its drains. After an update or a rollback, those still have the old name.
func TestTransferredDrainFollowsRename(t *testing.T) {
	s := newServer(t)
	s.put(zoneOf(t, "a.example.", beforeRename))
	drains := health.Drains{{Zone: "a.example.", Name: "lon", From: time.Now()}}
	s.SetForeign("a.example.", drains)
	s.put(afterRename(t))
	s.want("a.example.", "get", "198.51.100.1")
	s.SetForeign("a.example.", drains)
	s.want("a.example.", "get", "198.51.100.1")
	s.SetForeign("a.example.", nil)
	s.want("a.example.", "get", "192.0.2.1", "198.51.100.1")
}
