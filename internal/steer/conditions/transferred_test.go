package conditions

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness/suite"
)

const (
	twoSites = "lon._site TXT \"v=site1; net=192.0.2.0/24\"\nnyc._site TXT \"v=site1; net=198.51.100.0/24\"\n"
	// steeredWWW lacks the end of its policy.
	steeredWWW = "www A 192.0.2.10\nwww A 198.51.100.10\nwww._steer TXT \"v=steer2; check=none"
)

// drainedCopies serves zones that each declare London, and have come with a drain of it.
func drainedCopies(t *testing.T, count int) (k *SnapshotKeeper, drains health.Drains) {
	k = New(snapshot.NewCurrent(), Options{Offline: true})
	now := clock()
	for i := range count {
		name := fmt.Sprintf("z%d.example.", i)
		k.Serve(snapshot.Change{Put: []*snapshot.Served{snapshot.Steered(programOf(t, name, twoSites+steeredWWW+"\"\n"))}})
		d := health.Drain{Zone: name, Name: "lon", From: now, Until: now.Add(time.Hour), AllZones: true}
		k.SetForeign(name, health.Drains{d})
		drains = append(drains, d)
	}
	return k, drains
}

// Regression: each transfer applied the drains of all zones again, so one drain of 3,000 zones took minutes.
func TestTransferredDrainCostsOneZone(t *testing.T) {
	allocations := func(zones int) float64 {
		k, drains := drainedCopies(t, zones)
		return testing.AllocsPerRun(10, func() {
			k.SetForeign(drains[0].Zone, nil)
			k.SetForeign(drains[0].Zone, drains[:1])
		})
	}
	if few, many := allocations(2), allocations(200); many > 2*few {
		t.Errorf("one zone's undrain and drain made %.0f allocations among 200 zones, and %.0f among 2; want about the same", many, few)
	}
}

func TestTakeOverOfManyZonesIsOnePass(t *testing.T) {
	allocationsPerZone := func(count int) float64 {
		k, drains := drainedCopies(t, count)
		ofAllZones := health.Drains{drains[0].WithoutZone()}
		var zones []string
		for _, d := range drains {
			zones = append(zones, d.Zone)
		}
		total := testing.AllocsPerRun(1, func() {
			for i, name := range zones {
				k.SetForeign(name, drains[i:i+1])
			}
			k.TakeOver(ofAllZones, zones...)
		})
		if local, foreign := k.Drains(); !slices.Equal(local, ofAllZones) || len(foreign) > 0 {
			t.Errorf("TakeOver left the local drains %v and the transferred ones %v, want only %v", local, foreign, ofAllZones)
		}
		return total / float64(count)
	}
	if few, many := allocationsPerZone(2), allocationsPerZone(200); many > 2*few {
		t.Errorf("a takeover made %.0f allocations for each of 200 zones, and %.0f for each of 2; want about the same", many, few)
	}
}

// After any transfers, edits and commands, the drains in force are those that a pass over all zones finds.
func TestTransferredDrainsEqualFullPass(t *testing.T) {
	random := suite.Rand(t, 0)
	synctest.Test(t, func(t *testing.T) {
		k := New(snapshot.NewCurrent(), Options{})
		names := []string{"a.example.", "b.example.", "c.example.", "d.example."}
		oneOf := func(list ...string) string { return list[random.IntN(len(list))] }
		shared := func(apex wire.Domain) *zone.Zone {
			return programOf(t, apex.String(), twoSites+steeredWWW+"\"\n").Zone()
		}
		serve := func(name string) {
			text := twoSites + steeredWWW + "\"\n"
			if other := oneOf(names...); other != name {
				text = steeredWWW + "; with=" + other + "\"\n"
			}
			p, problems := steer.Compile(zoneOf(t, name, text), steer.Options{With: shared})
			if p == nil {
				t.Fatal(problems)
			}
			k.Serve(snapshot.Change{Put: []*snapshot.Served{snapshot.Steered(p)}})
		}
		minutes := func() time.Duration { return time.Duration(random.IntN(4)) * time.Minute }
		for step := range suite.Count(t, 500, 5000) {
			name, unit := oneOf(names...), oneOf("lon", "nyc", "192.0.2.10")
			switch random.IntN(10) {
			case 0, 1:
				serve(name)
			case 2:
				k.Serve(snapshot.Change{Remove: []wire.Domain{zonefile.Apex(name)}})
			case 3:
				_, _ = k.Drain(DrainOrder{Zone: oneOf("", name), Name: unit, For: time.Minute, Force: true}) // the zone may lack the site
			case 4:
				synctest.Sleep(time.Minute)
			case 5, 6:
				k.SetForeign(name, nil)
			default:
				from := clock().Add(minutes())
				k.SetForeign(name, health.Drains{{Zone: name, Name: unit, Owner: oneOf("", "www."+name), From: from, Until: from.Add(minutes())}})
			}
			all := slices.Concat(k.Drains())
			k.mu.Lock() // a timer applies the drains too
			next := k.next
			k.mu.Unlock()
			if want := all.Next(clock()); !next.Equal(want) {
				t.Fatalf("step %d: the next drain starts or ends at %v, want %v", step, next, want)
			}
			for s := range k.Snapshot().Zones.Each {
				bits, until := s.Steering.DrainedBy(steer.IndexDrains(all, clock()))
				if !slices.Equal(s.Steering.Drained, bits) || !slices.Equal(s.Steering.Until.Slice(), until) {
					t.Fatalf("step %d: %s has the drained units %b until %v, want %b until %v",
						step, s.Domain(), s.Steering.Drained, s.Steering.Until.Slice(), bits, until)
				}
			}
		}
	})
}
