package publish

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

var driftRecords = []string{
	"a A 192.0.2.1", "a A 192.0.2.2", "a A 192.0.2.3", "a TXT \"v=spf1 -all\"", "a TXT other", "b A 192.0.2.1", "b A 192.0.2.2", "b MX 1 a",
}

func driftText(d Drift) string {
	var parts []string
	for _, list := range [][]wire.RR{d.Missing, d.Replaced} {
		parts = append(parts, fmt.Sprint(zonefile.Lines(list, 99)))
	}
	return strings.Join(parts, " ")
}

// After any files and updates, the cached drift is the one that a fresh comparison finds. It lists exactly the file's records
// that are not served, and a revert of all names brings them back and keeps every other update that can stay.
func TestDriftFollowsTheZone(t *testing.T) {
	p, zones := newMember(t), 0
	rapid.Check(t, func(t *rapid.T) {
		zones++
		origin := fmt.Sprintf("z%d.example.", zones)
		draw := func(label string) *zone.Zone {
			lines := rapid.SliceOfDistinct(rapid.SampledFrom(driftRecords), rapid.ID).Draw(t, label)
			slices.Sort(lines)
			return zoneOf(t, origin, strings.Join(lines, "\n")+"\n")
		}
		file := draw("file")
		apex := file.Domain()
		p.Publish([]Change{{Apex: apex, Zone: file, FileHash: uint64(file.Digest())}})
		for range rapid.IntRange(1, 4).Draw(t, "steps") {
			if rapid.Bool().Draw(t, "edit") {
				file = draw("file")
				p.Publish([]Change{{Apex: apex, Zone: file, FileHash: uint64(file.Digest())}})
			} else {
				updateTo(t, p, draw("update"))
			}
			cached := p.Drifts.All(func(wire.Domain) bool { return false })[apex]
			fresh, err := p.Storage.CompareWithFile(p.Serving(apex))
			if err != nil || driftText(cached) != driftText(fresh.Drift) {
				t.Fatalf("the cached drift is %s, want %s (%v)", driftText(cached), driftText(fresh.Drift), err)
			}
			if got, want := len(cached.Missing)+len(cached.Replaced), len(Removed(file, p.Serving(apex))); got != want {
				t.Fatalf("the drift %s has %d records of the file, want the %d that are not served", driftText(cached), got, want)
			}
		}
		served := p.Serving(apex)
		c, _ := p.Storage.CompareWithFile(served)
		next, _, err := c.Revert([][]byte{append([]byte("\x01a"), apex...), append([]byte("\x01b"), apex...)})
		if err != nil || (next == nil) != c.Empty() {
			t.Fatalf("Revert of the drift %s = %v, %v; want a version unless the drift is empty", driftText(c.Drift), next, err)
		}
		if next == nil {
			return
		}
		if lacks := Removed(file, next); len(lacks) > 0 {
			t.Errorf("after a revert, the zone lacks %q, want all records of the file", zonefile.Lines(lacks, 99))
		}
		for _, rr := range Removed(served, next) {
			if rr.Type != wire.TypeA {
				t.Errorf("a revert removed %q, want only addresses removed", zonefile.Lines([]wire.RR{rr}, 1))
			}
		}
	})
}

func TestVersionsOfSteeringAreRivals(t *testing.T) {
	z := zoneOf(t, "example.", "")
	record := func(text string) *wire.RR {
		return &wire.RR{Owner: z.Apex(), Type: wire.TypeTXT, Data: append([]byte{byte(len(text))}, text...)}
	}
	for _, tt := range []struct {
		a, b string
		want bool
	}{
		{"v=steer1; policy=all", "v=steer2; check=http", true},
		{"v=check2; type=http", "v=check1; type=http", true},
		{"v=node1; addr=192.0.2.1", "v=node2; addr=192.0.2.1", true},
		{"v=steer2; check=http", "v=check2; type=http", false},
		{"v=map1; order=a", "v=map1; order=b", false},
		{"v=spf1 -all", "v=spf2 -all", false},
	} {
		if got := (comparison{served: z}).rivals(record(tt.a), record(tt.b)); got != tt.want {
			t.Errorf("rivals(%q, %q) = %t, want %t", tt.a, tt.b, got, tt.want)
		}
	}
}

// updateTo sends the update that gives a zone the records of want.
func updateTo(t *rapid.T, p *Publisher, want *zone.Zone) {
	err := p.Edit(want.Domain(), KindUpdate, func(cur *zone.Zone) []Version {
		next, changes, _ := Advance(cur, &zone.Changeset{Del: Removed(cur, want), Add: Removed(want, cur)})
		return []Version{{Zone: next, Changes: changes}}
	})
	if err != nil {
		t.Fatal(err)
	}
}
