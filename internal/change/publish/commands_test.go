package publish

import (
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/steer/conditions"
)

// commands enables publishing drains as _state records, and returns the list that collects errors.
func (s *server) commands() *[]error {
	var errs []error
	s.o.Rules = transferable
	s.Publisher.o.Failed = func(_ wire.Domain, _ Trouble, err error) { errs = append(errs, err) }
	return &errs
}

// copied returns the number of drains that secondaries of a.example. would apply.
func (s *server) copied() int {
	return len(DrainsOf(s.served("a.example.").Steering.Program, "a.example."))
}

// Regression: a global drain and a per-zone drain with the same times produced a duplicate record.
// Neither reached the secondaries, and changes to the zone file were no longer served.
func TestDrainsOfTheSameTime(t *testing.T) {
	s := newServer(t)
	errs := s.commands()
	text := fileSites + fileRecords + "get._steer TXT \"v=steer2; check=none\"\n"
	s.put(zoneOf(t, "a.example.", text))
	two := time.Now().Add(time.Hour)
	for _, zone := range []string{"", "a.example."} {
		if _, err := s.Drain(conditions.DrainOrder{Zone: zone, Name: "lon", At: two, For: time.Hour}); err != nil {
			t.Fatal(err)
		}
	}
	s.State.All()
	if n := s.copied(); n != 1 {
		t.Errorf("copies obey %d drains, want 1", n)
	}
	s.put(zoneOf(t, "a.example.", text+"get A 192.0.2.9\n"))
	s.want("a.example.", "get", "192.0.2.1", "192.0.2.9", "198.51.100.1")
	if len(*errs) > 0 {
		t.Errorf("publishing reported %v, want no failures", *errs)
	}
}

// Regression: a drain reason of only a space, which secondaries could not parse, blocked
// replication and file changes. So did a malformed _state record in the zone file.
func TestUnreadableCommands(t *testing.T) {
	s := newServer(t)
	errs := s.commands()
	text := fileSites + fileRecords + "get._steer TXT \"v=steer2; check=none\"\n"
	s.put(zoneOf(t, "a.example.", text+"lon._state TXT \"v=state1; drain; until=tomorrow\"\n"))
	if _, err := s.Drain(conditions.DrainOrder{Name: "lon", Reason: " "}); err != nil {
		t.Fatal(err)
	}
	s.State.All()
	if n := s.copied(); n != 1 {
		t.Errorf("copies obey %d drains, want 1", n)
	}
	if _, err := s.UndrainAs(conditions.Caller{}, "", "lon", false); err != nil {
		t.Fatal(err)
	}
	s.State.All()
	if n := len(s.served("a.example.").Steering.Commands); n != 0 || len(*errs) > 0 {
		t.Errorf("%d records are left: %v", n, *errs)
	}
}
