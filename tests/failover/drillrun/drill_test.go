package drillrun

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/analyze/drill"
	"geodns/tests/harness"
	"geodns/tests/harness/dnstree"
	"geodns/tests/harness/suite"
)

func TestDrillEndsWhenClientsNeedTheSite(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	f.Clone.Append(f.ZoneFile, "solo A "+f.lon, `solo._steer TXT "v=steer2; check=web; empty=none"`)
	f.start()
	wait := f.startDrill("--fleet --force --for 10m")
	f.AwaitAnswer("www", f.nyc)
	f.AwaitAnswer("box", f.nyc)
	f.AwaitAnswer("solo", "NOERROR")
	for _, m := range f.Members {
		if got := f.listAlarms(m); got != nil {
			t.Errorf("during the drill, %s reports %v, want no alarm", m, got)
		}
	}

	f.stopNYC()
	died := time.Now()
	f.AwaitAnswer("www", f.lon)
	f.AwaitAnswer("box", f.lon)
	t.Logf("all members gave the working site after %v", time.Since(died))
	got := wait()
	if got.passed || got.Harm == "" || len(got.Members) != 3 || !slices.Equal(got.Manual, []string{"box.example.org."}) {
		t.Errorf("the drill printed\n%s\nwant a failure with its reason, three members, and the manual failover", got.text)
	}
	harness.Await(t, "the real fault is reported", func() bool { return f.listAlarms(f.secondary) != nil })
}

func TestWaysToEndADrill(t *testing.T) {
	suite.Extra.Only(t) // TestDrillEndsWhenClientsNeedTheSite stays
	t.Parallel()
	f := newFleet(t)
	f.start()
	if got := f.startDrill("--for 1s")(); got.LeftOut != 2 || got.Manual != nil {
		t.Errorf("a secondary's own drill printed\n%s\nwant two servers left out, and no manual failover", got.text)
	}

	wait := f.startDrill("--fleet --for 10m")
	f.AwaitAnswer("www", f.nyc)
	f.Members[2].MustRun("drill", "stop")
	f.awaitBothSites()
	if got := wait(); got.End != "on ns3, it was stopped" || !got.Back {
		t.Errorf("the drill printed\n%s\nwant it stopped on ns3, and all nodes back", got.text)
	}

	wait = f.startDrill("--fleet --for 25s")
	f.AwaitAnswer("www", f.nyc)
	lost := f.secondary
	lost.Kill()
	wait()
	f.awaitBothSites()

	f.secondary = f.Members[2]
	harness.Await(t, "ns3 has ended its second drill", func() bool { return strings.Count(f.secondary.Log(), "drill-evaluated") == 2 })
	wantMissing(t, f.startDrill("--fleet --for 15s")(), lost, "cannot be reached")
}

func TestStopWithoutTheStartingMember(t *testing.T) {
	suite.Extra.Only(t) // TestStopReachesAllMembers in package drill stays
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		t.Run(fmt.Sprint("restarts=", restarts), func(t *testing.T) {
			f := newFleet(t)
			f.start()
			wait := f.startDrill("--fleet --for 1h")
			f.AwaitAnswer("www", f.nyc)
			f.secondary.Kill()
			if got := wait(); got.passed || !strings.Contains(got.text, "go on with the drill; run geodns drill stop") {
				t.Errorf("the drill printed\n%s\nwant a failure, and advice on how to stop the other members", got.text)
			}
			stopper := f.Members[2]
			if restarts {
				stopper = f.secondary
				stopper.Start()
			}
			stopper.MustRun("drill", "stop")
			f.awaitBothSites()
		})
	}
}

func TestDrillPassesWithPrimaryWithoutIPv6(t *testing.T) {
	suite.Timings.Only(t)
	f := newFleet(t)
	f.Clone.Replace(f.ZoneFile, "failback=manual; check=web", "failback=manual; check=slow")
	f.Clone.Append(f.ZoneFile, `slow._check TXT "v=check2; type=tcp; port=80; every=6s; timeout=6s"`)
	// The primary has no probe of its own that could prove this standby.
	f.Clone.Append(f.ZoneFile, "six AAAA "+f.IPv6Of(f.lon), "six AAAA "+f.IPv6Of(f.nyc),
		`six._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=slow"`)
	f.start()
	if ns3 := f.Members[2]; f.AwaitProtected() != ns3 {
		ns3.MustRun("promote")
		f.AwaitProtected()
	}
	got := f.startDrill("--fleet --for 50s")()
	if !got.passed {
		t.Fatalf("the drill printed\n%s\nwant a pass", got.text)
	}
	for _, m := range got.Names {
		if m.Gone != nil {
			t.Logf("%s %s left after %.0f of %.0f ms", m.Name, m.Type, *m.Gone, m.Promise)
		}
	}
}

func wantMissing(t *testing.T, got outcome, member *harness.Machine, why string) {
	t.Helper()
	isNamed := slices.ContainsFunc(got.Members, func(m drill.Member) bool { return m.Name == member.Name && strings.Contains(m.Error, why) })
	if got.passed || !isNamed {
		t.Errorf("the drill printed\n%s\nwant a failure, and %q for %s", got.text, why, member)
	}
}

func TestDrillWithThePreviousRelease(t *testing.T) {
	previous := suite.Previous(t)
	if previous == "" {
		t.Skip("make conformance PART=mixed builds the previous release")
	}
	f := newFleet(t)
	old := f.Members[2]
	old.Binary = previous
	f.start()
	got := f.startDrill("--fleet --for 1s")()
	if len(got.Members) != 3 || got.Members[2].Error != "" {
		t.Errorf("the drill printed\n%s\nwant a report from %s", got.text, old)
	}
}

// Each drill follows the last at once, so any damping would show.
func TestHealthyFleetPasses(t *testing.T) {
	suite.Timings.Only(t)
	const ttl = 3 * time.Second
	f := newFleet(t)
	f.Clone.Write(f.ZoneFile, strings.ReplaceAll(f.Clone.Read(f.ZoneFile), "www  30 A", fmt.Sprint("www ", ttl.Seconds(), " A")))
	f.start()
	resolver := f.startResolver()
	for i := range suite.Size(t, 2) {
		f.secondary = f.Members[i%len(f.Members)]
		var sightings []time.Time
		stop := harness.Repeat(t, 50*time.Millisecond, func(int) {
			asked := time.Now()
			if r, err := resolver.Query("www.example.org", dns.TypeA); err != nil || len(r.Answer) == 0 {
				t.Errorf("unbound gave %v (%v), want an address", r, err)
			} else if strings.Contains(fmt.Sprint(r.Answer), f.lon) {
				sightings = append(sightings, asked)
			}
		})
		got := f.startDrill("--fleet --for 25s")()
		stop()
		sightings = slices.DeleteFunc(sightings, got.Until.Before)
		www := slices.IndexFunc(got.Names, func(m drill.Measured) bool { return m.Name == "www.example.org." })
		if !got.passed || www < 0 || len(sightings) == 0 {
			t.Fatalf("drill %d printed\n%s\nand unbound gave London %d times; want a pass, and London at first", i, got.text, len(sightings))
		}
		planned := time.Duration(got.Names[www].Promise)*time.Millisecond + ttl
		last := sightings[len(sightings)-1].Sub(got.Since)
		t.Logf("drill %d: unbound last gave London after %v of %v", i, last, planned)
		if last > planned {
			t.Errorf("unbound gave London after %v, want at most %v", last, planned)
		}
		f.secondary.MustRun("failback", "box.example.org")
		f.AwaitAnswer("box", f.lon)
	}
}

func (f *fleet) startResolver() *dnstree.Resolver {
	tree := dnstree.Start(f.t, f.Address(9, 1))
	var delegation []string
	for _, m := range f.Members {
		host := m.Name + ".example.org."
		delegation = append(delegation, "example.org. NS "+host, host+" A "+m.Addr)
	}
	tree.Delegate(delegation...)
	return tree.StartResolver(f.Address(9, 2), time.Hour)
}
