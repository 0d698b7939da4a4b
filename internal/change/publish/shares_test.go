package publish

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

const (
	fileSites = "lon._site TXT \"v=site1; net=192.0.2.0/24; at=51.51,-0.13; capacity=900\"\n" +
		"nyc._site TXT \"v=site1; net=198.51.100.0/24; at=40.71,-74.01\"\n"
	fileRecords = "get A 192.0.2.1\nget A 198.51.100.1\n"
)

// siteLoad is what TestShares checks of a site's load. rate and spill are rounded to one and four decimals.
type siteLoad struct {
	site     string
	rate     float64
	capacity int
	judged   bool
	spill    float64
}

// A site's answer counts and traffic share span all versions of all zones that use it. Shares are
// derived from the answer rate. Removed sites are forgotten, and new ones are measured for a while
// first.
func TestShares(t *testing.T) {
	s := newServer(t)
	full := strings.ReplaceAll(fileSites, "capacity=900", "capacity=100")
	version := func(sites, more string) {
		s.put(zoneOf(t, "a.example.", more+sites+fileRecords+"get._steer TXT \"v=steer2; policy=nearest; check=none\"\n"))
	}
	version(full, "")
	s.put(zoneOf(t, "b.example.", fileRecords+"get._steer TXT \"v=steer2; policy=nearest; with=a.example.; check=none\"\n"), zoneOf(t, "c.example.", ""))
	c, now := steer.NewChooser(), time.Now()
	// step makes both zones answer with lon for ten seconds, to a different network each time.
	step := func(what string, answers int, want ...siteLoad) {
		t.Helper()
		for i := range answers {
			b := s.served([...]string{"a.example.", "b.example."}[i%2]).Steering
			c.Count(b, 1, &steer.Client{V4: true, Lo: uint64(i) << 8}, b.Rules()[0], steer.V4, &steer.Result{})
		}
		now = now.Add(10 * time.Second)
		s.JudgeLoads(now)
		var got []siteLoad
		for _, l := range s.Loads() {
			got = append(got, siteLoad{
				site: l.Name, rate: math.Round(l.Rate*10) / 10, capacity: int(l.Capacity),
				judged: l.Judged, spill: math.Round(l.Spill*10_000) / 10_000,
			})
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %+v, want %+v", what, got, want)
		}
		spills := len(want) > 0 && want[0].spill > 0
		for _, zone := range []string{"a.example.", "b.example."} {
			if z := s.served(zone); z != nil && (z.Steering.Spill != nil) != spills {
				t.Errorf("%s: %s spills: %v, want %t", what, zone, z.Steering.Spill, spills)
			}
		}
	}
	step("the first interval is not judged", 5000, siteLoad{site: "lon", capacity: 100})
	step("twice the capacity", 2000, siteLoad{site: "lon", rate: 200, capacity: 100, judged: true, spill: 0.525})
	version(full, "new A 192.0.2.9\n")
	before := s.live.Load()
	step("a steady rate in a new version", 950, siteLoad{site: "lon", rate: 95, capacity: 100, judged: true, spill: 0.525})
	if s.live.Load() != before {
		t.Error("unchanged shares made a new Snapshot")
	}
	version(strings.ReplaceAll(fileSites, "capacity=900", "capacity=1000"), "")
	step("more capacity", 950, siteLoad{site: "lon", rate: 95, capacity: 1000, judged: true, spill: 0.2875})
	step("a falling rate ends the spill", 500, siteLoad{site: "lon", rate: 50, capacity: 1000, judged: true})
	s.Publish([]Change{{Apex: wire.Domain("\x01a\x07example\x00")}, {Apex: wire.Domain("\x01b\x07example\x00")}})
	step("the zones are removed", 0)
}

// A ramp-up after recovery survives unrelated changes, and TTLs count down to its end.
func TestRampIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		policy := "get._steer TXT \"v=steer2; policy=nearest; ramp=1h; ttl=86400; check=none\"\n"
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
			if snap := s.live.Load(); (snap.Clock != 0) != (want != "") {
				t.Errorf("%s: the clock is %d", what, snap.Clock)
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
		b, snap := s.served("a.example.").Steering, s.live.Load()
		if ttl := b.TTL(b.Rules()[0], 86400, false, snap.Clock); ttl > 3600 || ttl < 3500 {
			t.Errorf("the TTL during the ramp is %d, want 3500 to 3600", ttl)
		}
		s.drained("lon")
		ramping("drained again", "")
		s.drained()
		s.put(zoneOf(t, "a.example.", fileSites+fileRecords+"get._steer TXT \"v=steer2; policy=nearest; check=none\"\n"))
		ramping("without ramp=", "")
		time.Sleep(2 * time.Second)
		before := s.live.Load()
		time.Sleep(time.Minute)
		if s.live.Load() != before {
			t.Error("the Snapshot was replaced although no ramp is in progress")
		}
	})
}
