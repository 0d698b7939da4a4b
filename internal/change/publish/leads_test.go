package publish

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// turn marks the given addresses down and all others up.
func (s *server) turn(down ...string) {
	clear(s.watch.down)
	for _, k := range keysOf(s.served("a.example.").Steering.Program) {
		if slices.Contains(down, k.addr.String()) {
			s.watch.down[k] = true
		}
	}
	s.ApplyVerdicts()
}

const (
	dbRecords = "db A 192.0.2.1\ndb A 192.0.2.2\none._node TXT \"v=node2; addr=192.0.2.1\"\n" +
		"db._check TXT \"v=check2; type=tcp; port=3306\"\n"
	dbPolicy = "db._steer TXT \"v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; check=db"
)

// The active failover step survives changes to its own and other zones. It also survives removing
// and re-adding the zone, because the other database is stale.
func TestLeadIsKept(t *testing.T) {
	s := newServer(t)
	z := zoneOf(t, "a.example.", dbRecords+dbPolicy+"; failback=manual\"\n")
	s.put(z)
	s.want("a.example.", "db", "192.0.2.1")
	s.turn("192.0.2.1")
	s.want("a.example.", "db", "192.0.2.2")
	s.turn()
	s.want("a.example.", "db", "192.0.2.2")

	s.put(zoneOf(t, "b.example.", ""))
	s.put(zoneOf(t, "a.example.", "new A 192.0.2.9\n"+dbRecords+dbPolicy+"; failback=manual\"\n"))
	s.want("a.example.", "db", "192.0.2.2")
	s.turn("192.0.2.1", "192.0.2.2")
	s.want("a.example.", "db", "192.0.2.2")

	s.Publish([]Change{{Apex: z.Domain()}})
	clear(s.watch.down)
	s.put(z)
	s.want("a.example.", "db", "192.0.2.2")
}

// Regression: renaming the active step made the failover return by itself to its first target, a
// stale database.
func TestLeadIsRenamed(t *testing.T) {
	f := &stored{}
	s := newServerOf(t, f)
	s.put(zoneOf(t, "a.example.", dbRecords+dbPolicy+"; failback=manual\"\n"))
	s.turn("192.0.2.1")
	s.turn()
	two := dbRecords + "two._node TXT \"v=node2; addr=192.0.2.2\"\ndb._steer TXT \"v=steer2; policy=failover; order=one,two; check=db; failback=manual\"\n"
	named := zoneOf(t, "a.example.", two)
	p, _ := s.Programs.Compile(named, nil)
	if got := string(s.ToPublish(p)[0].Data); !strings.Contains(got, "active=two;") {
		t.Errorf("ToPublish = %q, want active=two", got)
	}
	s.put(named)
	s.want("a.example.", "db", "192.0.2.2")
	s.Save()

	// The node is replaced by a site while the server is stopped.
	s = newServerOf(t, f)
	s.put(zoneOf(t, "a.example.", dbRecords+"ams._site TXT \"v=site1; net=192.0.2.2/32\"\n"+
		"db._steer TXT \"v=steer2; policy=failover; order=one,ams; check=db; failback=manual\"\n"))
	s.want("a.example.", "db", "192.0.2.2")
}

// Regression: after a restart with all targets down, the failover stopped waiting for its last
// active step and used whichever database recovered first.
func TestLeadReturnsAcrossRestart(t *testing.T) {
	f := &stored{}
	s := newServerOf(t, f)
	z := zoneOf(t, "a.example.", dbRecords+dbPolicy+"; failback=manual\"\n")
	s.put(z)
	s.turn("192.0.2.1")
	s.turn("192.0.2.1", "192.0.2.2")
	s.turn("192.0.2.2")
	s.want("a.example.", "db", "192.0.2.2")
	s.Save()
	down := s.watch.down
	s = newServerOf(t, f)
	s.watch.down = down
	s.put(z)
	s.want("a.example.", "db", "192.0.2.2")
}

// A drain switches a failover just as a failure does, within the same Snapshot snapshot.
func TestLeadIsDrained(t *testing.T) {
	s := newServer(t)
	s.put(zoneOf(t, "a.example.", dbRecords+dbPolicy+"; failback=manual\"\n"))
	s.drained("one")
	s.want("a.example.", "db", "192.0.2.2")
	s.drained()
	s.want("a.example.", "db", "192.0.2.2")
}

// A delayed failback happens on time, without needing another health change.
func TestLeadReturnsInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.put(zoneOf(t, "a.example.", dbRecords+dbPolicy+"; failback=1s\"\n"))
		s.turn("192.0.2.1")
		s.turn()
		s.want("a.example.", "db", "192.0.2.2")
		synctest.Sleep(time.Second)
		s.want("a.example.", "db", "192.0.2.1")
	})
}

// Publishing node health leaves unaffected failovers alone.
func TestLeadStays(t *testing.T) {
	s := newServer(t)
	s.put(zoneOf(t, "a.example.", dbRecords+dbPolicy+"\"\n"))
	s.turn("192.0.2.1")
	before := s.served("a.example.")
	s.ApplyVerdicts()
	if after := s.served("a.example."); after != before {
		t.Error("the zone was replaced although nothing changed")
	}
}

// After a restart, a secondary zone may load before its with= zone. The active failover step must
// be remembered in the meantime.
func TestLeadWaitsForItsZone(t *testing.T) {
	f := &stored{}
	f.side("db", "two")
	s := newServerOf(t, f)
	s.o.Rules = rules(func([]byte) ZoneSettings { return ZoneSettings{Copy: true} })
	for _, z := range []*zone.Zone{
		zoneOf(t, "a.example.", dbRecords+
			"db._steer TXT \"v=steer2; policy=failover; order=one,two; failback=manual; with=infra; check=none\"\n"+
			"other A 192.0.2.1\nother A 192.0.2.2\nother._steer TXT \"v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; failback=manual; check=none\"\n"),
		zoneOf(t, "infra.", "two._node TXT \"v=node2; addr=192.0.2.2\"\n"),
	} {
		s.Install(z, nil, zonestore.FromTransfer, "AXFR", nil)
	}
	s.want("a.example.", "db", "192.0.2.2")
}

// Regression: deleting and restoring a _steer record sent clients back to the stale database.
func TestDecisionOutlivesItsPolicy(t *testing.T) {
	for _, restart := range []bool{false, true} {
		f := &stored{}
		s := newServerOf(t, f)
		good := dbRecords + dbPolicy + "; failback=manual\"\n"
		s.put(zoneOf(t, "a.example.", good))
		s.turn("192.0.2.1")
		s.turn()
		s.put(zoneOf(t, "a.example.", dbRecords))
		if restart {
			s.Save()
			s = newServerOf(t, f)
		}
		s.put(zoneOf(t, "a.example.", "db A 192.0.2.1\n"))
		s.put(zoneOf(t, "a.example.", good))
		s.want("a.example.", "db", "192.0.2.2")
	}
}
