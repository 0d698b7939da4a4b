package publish

import (
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/zonestore"
)

// Regression: if a failover was removed while the server was stopped, its active step was kept
// forever. Recreated months later, the failover pointed to the wrong database.
func TestFailoverRemovedWhileStopped(t *testing.T) { synctest.Test(t, failoverRemovedWhileStopped) }

func failoverRemovedWhileStopped(t *testing.T) {
	f, with := &stored{}, dbRecords+dbPolicy+"; failback=manual\"\n"
	s := newServerOf(t, f)
	s.put(zoneOf(t, "a.example.", with))
	s.turn("192.0.2.1")
	s.turn()
	if f.sides(s) == "" {
		t.Fatal("no active step is stored, want that of the failover")
	}
	s = newServerOf(t, f)
	s.put(zoneOf(t, "a.example.", "db A 192.0.2.1\ndb A 192.0.2.2\n"))
	s.Save()
	time.Sleep(31 * 24 * time.Hour)
	s = newServerOf(t, f)
	s.put(zoneOf(t, "a.example.", with))
	s.want("a.example.", "db", "192.0.2.1")
}

// Regression: a failed write of the active failover step was never retried.
func TestSideStoredLater(t *testing.T) {
	f := &stored{full: true}
	s := newServerOf(t, f)
	s.put(zoneOf(t, "a.example.", dbRecords+dbPolicy+"; failback=manual\"\n"))
	s.turn("192.0.2.1")
	if s.Save(); s.Unstored() != "no space left on device" {
		t.Errorf("Unstored = %q after a failed save, want the store's error", s.Unstored())
	}
	f.full = false
	if got := f.sides(s); got != "a.example. db A 192.0.2.2" || s.Unstored() != "" {
		t.Errorf("stored: %s, %s", got, s.Unstored())
	}
}

// Regression: the last live answer (empty=hold) was lost when a zone was briefly out of service.
func TestHeldWhileAway(t *testing.T) {
	text := "w A 192.0.2.1\nw A 192.0.2.2\nw A 192.0.2.3\none._node TXT \"v=node2; addr=192.0.2.1\"\nc._check TXT \"v=check2; type=tcp; port=80\"\nw._steer TXT \"v=steer2; check=c; empty=hold\"\n"
	for _, how := range []string{"expired", "removed"} {
		t.Run(how, func(t *testing.T) {
			s := newServer(t)
			z := zoneOf(t, "a.example.", text)
			s.drained("one") // drained from the start, so it is never live
			s.put(z)
			s.turn("192.0.2.1", "192.0.2.2", "192.0.2.3")
			s.drained()
			s.want("a.example.", "w", "192.0.2.2", "192.0.2.3")
			switch how {
			case "expired":
				s.Publish([]Change{{Apex: z.Domain(), Vacant: true}})
			case "removed":
				s.Publish([]Change{{Apex: z.Domain()}})
			}
			s.put(zoneOf(t, "a.example.", text))
			s.turn("192.0.2.1", "192.0.2.2", "192.0.2.3")
			s.want("a.example.", "w", "192.0.2.2", "192.0.2.3")
		})
	}
}

// Regression: a secondary zone lost its last good policy on expiry, so answers included both
// writers.
func TestFormerWhileAway(t *testing.T) {
	const (
		good = "db A 192.0.2.1\ndb A 192.0.2.2\ndb._steer TXT \"v=steer2; policy=failover; order=192.0.2.2,192.0.2.1; check=none\"\n"
		bad  = "db A 192.0.2.1\ndb A 192.0.2.2\ndb._steer TXT \"v=steer2; policy=failoverr; order=192.0.2.2,192.0.2.1; check=none\"\n"
	)
	for _, how := range []string{"expired", "removed"} {
		t.Run(how, func(t *testing.T) {
			s := newServer(t)
			s.o.Rules = rules(func([]byte) ZoneSettings { return ZoneSettings{Copy: true} })
			s.Publisher.o.Rules = s.o.Rules
			put := func(text string) {
				s.Install(zoneOf(t, "a.example.", text), nil, zonestore.FromTransfer, "AXFR", nil)
			}
			put(good)
			put(bad)
			s.want("a.example.", "db", "192.0.2.2")
			apex := wire.Domain("\x01a\x07example\x00")
			switch how {
			case "expired":
				s.Vacate(apex)
			case "removed":
				s.Publish([]Change{{Apex: apex}})
			}
			put(bad)
			s.want("a.example.", "db", "192.0.2.2")
		})
	}
}

// Regression: a site that was ramping up got all its clients at once after its zone was briefly out
// of service.
func TestRampWhileAway(t *testing.T) {
	text := fileSites + fileRecords + "c._check TXT \"v=check2; type=tcp; port=80\"\nget._steer TXT \"v=steer2; policy=nearest; ramp=1h; check=c\"\n"
	for _, how := range []string{"expired", "removed"} {
		t.Run(how, func(t *testing.T) {
			s := newServer(t)
			z := zoneOf(t, "a.example.", text)
			s.put(z)
			s.turn("192.0.2.1")
			s.turn()
			if n := len(s.Ramping()); n != 1 {
				t.Fatalf("Ramping lists %d ramps after the recovery, want 1", n)
			}
			switch how {
			case "expired":
				s.Publish([]Change{{Apex: z.Domain(), Vacant: true}})
			case "removed":
				s.Publish([]Change{{Apex: z.Domain()}})
			}
			s.put(zoneOf(t, "a.example.", text))
			if n := len(s.Ramping()); n != 1 {
				t.Error("the ramp is lost: the site gets all of its clients at once")
			}
		})
	}
}

// Regression: after a restart, a new record that had never been up was ramped up as if it had
// recovered.
func TestNewRecordAcrossRestart(t *testing.T) {
	const (
		old   = fileRecords + "get._steer TXT \"v=steer2; ramp=1h; check=none\"\n"
		added = old + "get A 192.0.2.9\nnine._node TXT \"v=node2; addr=192.0.2.9\"\n"
	)
	f := &stored{}
	s := newServerOf(t, f)
	s.put(zoneOf(t, "a.example.", old))
	for range 2 {
		s.drained("nine")
		s.put(zoneOf(t, "a.example.", added))
		s.Save()
		s = newServerOf(t, f)
	}
	s.drained("nine")
	s.put(zoneOf(t, "a.example.", added))
	s.drained()
	if list := s.Ramping(); len(list) != 0 {
		t.Errorf("the new record is ramped up: %v", list)
	}
	s.drained("nine")
	s.drained()
	if len(s.Ramping()) != 1 {
		t.Error("the record is not ramped up after it left and returned")
	}
}
