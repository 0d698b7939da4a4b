package publish

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/steer"
)

const (
	fileSites = "lon._site TXT \"v=site1; net=192.0.2.0/24; at=51.51,-0.13; capacity=900\"\n" +
		"nyc._site TXT \"v=site1; net=198.51.100.0/24; at=40.71,-74.01\"\n"
	fileRecords = "get A 192.0.2.1\nget A 198.51.100.1\n"
)

// A site's answer counts and traffic share span all versions of all zones that use it. Shares are
// derived from the answer rate. Removed sites are forgotten, and new ones are measured for a while
// first.
func TestShares(t *testing.T) {
	s := newServer(t)
	full := strings.ReplaceAll(fileSites, "capacity=900", "capacity=100")
	version := func(sites, more string) {
		s.put(zoneOf(t, "a.example.", more+sites+fileRecords+"get._steer TXT \"v=steer1; policy=nearest\"\n"))
	}
	version(full, "")
	s.put(zoneOf(t, "b.example.", fileRecords+"get._steer TXT \"v=steer1; policy=nearest; with=a.example.\"\n"), zoneOf(t, "c.example.", ""))
	c, now := steer.NewChooser(), time.Now()
	// step makes both zones answer with lon for ten seconds, to a different network each time.
	step := func(what string, answers int, want string, spills bool) {
		t.Helper()
		for i := range answers {
			b := s.served([...]string{"a.example.", "b.example."}[i%2]).Steering
			c.Count(b, 1, &steer.Client{V4: true, Lo: uint64(i) << 8}, b.Rules()[0], steer.V4, &steer.Result{})
		}
		now = now.Add(10 * time.Second)
		s.JudgeLoads(now)
		got := ""
		for _, l := range s.Loads() {
			got += fmt.Sprintf("%s %.1f/%d %t %.3f", l.Name, l.Rate, l.Capacity, l.Judged, l.Spill)
		}
		if got != want {
			t.Errorf("%s: %s, want %s", what, got, want)
		}
		for _, zone := range []string{"a.example.", "b.example."} {
			if z := s.served(zone); z != nil && (z.Steering.Spill != nil) != spills {
				t.Errorf("%s: %s spills: %v, want %t", what, zone, z.Steering.Spill, spills)
			}
		}
	}
	step("the first", 5000, "lon 0.0/100 false 0.000", false)
	step("twice as much", 2000, "lon 200.0/100 true 0.525", true)
	version(full, "new A 192.0.2.9\n")
	before := s.live.Load()
	step("as it should be, in a new version", 950, "lon 95.0/100 true 0.525", true)
	if s.live.Load() != before {
		t.Error("unchanged shares made a new World")
	}
	version(strings.ReplaceAll(fileSites, "capacity=900", "capacity=1000"), "")
	step("more capacity", 950, "lon 95.0/1000 true 0.287", true)
	step("less and less", 500, "lon 50.0/1000 true 0.000", false)
	s.Publish([]Change{{Apex: []byte("\x01a\x07example\x00")}, {Apex: []byte("\x01b\x07example\x00")}})
	step("nothing is left", 0, "", false)
}

// A ramp-up after recovery survives unrelated changes, and TTLs count down to its end.
func TestRampIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		policy := "get._steer TXT \"v=steer1; policy=nearest; ramp=1h\"\n"
		s.put(zoneOf(t, "a.example.", fileSites+fileRecords+policy))
		ramping := func(what string, want string) {
			t.Helper()
			got := ""
			for _, r := range s.Ramping() {
				got += fmt.Sprintf("%s %s%s %.2f;", r.Name, r.Site, r.Address, r.Share)
			}
			if got != want {
				t.Errorf("%s: %q, want %q", what, got, want)
			}
			b := s.served("a.example.").Steering
			if ramped := b.Now.Len() > 0 && b.Now.At(0) != nil && b.Now.At(0).Ramp != nil; ramped != (want != "") {
				t.Errorf("%s: answered by %v", what, b.Now)
			}
			if w := s.live.Load(); (w.Clock != 0) != (want != "") {
				t.Errorf("%s: the clock is %d", what, w.Clock)
			}
		}
		ramping("nothing", "")
		s.drained("lon")
		ramping("drained", "")
		s.drained()
		ramping("back", "get.a.example. lon 0.01;")
		s.ApplyVerdicts()
		s.put(zoneOf(t, "a.example.", "new A 192.0.2.9\n"+fileSites+fileRecords+policy))
		s.put(zoneOf(t, "b.example.", ""))
		ramping("a new version", "get.a.example. lon 0.01;")
		b, w := s.served("a.example.").Steering, s.live.Load()
		if ttl := b.TTL(b.Rules()[0], 86400, false, w.Clock); ttl > 3600 || ttl < 3500 {
			t.Errorf("the TTL during the ramp is %d, want 3500 to 3600", ttl)
		}
		s.drained("lon")
		ramping("drained again", "")
		s.drained()
		s.put(zoneOf(t, "a.example.", fileSites+fileRecords+"get._steer TXT \"v=steer1; policy=nearest\"\n"))
		ramping("without ramp=", "")
		time.Sleep(2 * time.Second)
		before := s.live.Load()
		time.Sleep(time.Minute)
		if s.live.Load() != before {
			t.Error("the World was replaced although no ramp is in progress")
		}
	})
}
