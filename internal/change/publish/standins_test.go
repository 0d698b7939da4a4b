package publish

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// hostZone returns a zone in which crm has the addresses 192.0.2.N for each N in list.
func hostZone(t *testing.T, list string) *zone.Zone {
	var text strings.Builder
	for n := range strings.FieldsSeq(list) {
		fmt.Fprintf(&text, "crm A 192.0.2.%s\n", n)
	}
	return zoneOf(t, "example.", text.String())
}

func updateHost(t *testing.T, p *Publisher, list string) {
	want := hostZone(t, list)
	err := p.Edit(want.Domain(), KindUpdate, func(cur *zone.Zone) []Version {
		next, changes, _ := Advance(cur, &zone.Changeset{Del: Removed(cur, want), Add: Removed(want, cur)})
		return []Version{{Zone: next, Changes: changes}}
	})
	if err != nil {
		t.Fatal(err)
	}
}

func readHost(z *zone.Zone) string {
	var list []string
	for data := range wire.Records(z.Set([]byte("\x03crm\x07example\x00"), wire.TypeA).Records) {
		list = append(list, fmt.Sprint(data[3]))
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

func TestFileReplacesStandIn(t *testing.T) {
	for _, c := range []struct{ name, file, updates, edit, want string }{
		{"replaced", "1", "2", "3", "3"},
		{"replaced twice", "1", "2, 4", "3", "3"},
		{"replaced by two", "1", "2 4", "3", "3"},
		{"deleted, then added", "1", ", 2", "3", "3"},
		{"added, then deleted", "1", "1 2, 2", "3", "3"},
		{"in a pool", "1 5", "2 5, 4 5", "3 5", "3 5"},
		{"beside an added address", "1", "1 7, 2 7, 2 7 8", "3", "3 7 8"},
		{"an earlier stand-in is added again", "1", "2, 1, 1 2, 2 4", "3", "2 3"},
		{"one of two stand-ins", "1 5", "2 5, 2 6", "3 5", "3 6"},

		{"only added", "1", "1 7", "3", "3 7"},
		{"machines have registered", "1", "1 7, 1 7 8, 7 8", "3", "3 7 8"},
		{"one machine left a pool, and one joined", "1 5", "5, 5 7", "3 5", "3 5 7"},
		{"it also stands for an unchanged address", "1 5", "2", "3 5", "2 3"},
		{"the file adds an address", "1", "2", "1 3", "2 3"},
		{"the file is an export from before the last update", "1", "2, 4", "2", "4"},
		{"the file restores what updates have deleted", "1", "2, ", "2", "2"},
		{"a late export of a pool", "1 5", "2 5, 5, 4 5", "2 5", "4 5"},
		{"the file has an address that was once only added", "1", "1 3, 1, 2", "3", "3"},
		{"the file adopts it", "1", "2", "2", "2"},
		{"the file adopts it, and adds another", "1", "2", "2 3", "2 3"},
		{"the file leaves the name to updates", "1", "2", "", "2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, file := newMember(t), hostZone(t, c.file)
			p.Publish([]Change{{Apex: file.Domain(), Zone: file, FileHash: 1}})
			for list := range strings.SplitSeq(c.updates, ",") {
				updateHost(t, p, list)
			}
			edit := []Change{{Apex: file.Domain(), Zone: hostZone(t, c.edit), FileHash: 2}}
			if checked := p.Check(edit, Rest{})[0]; checked.Err != nil || len(checked.Dropped) > 0 {
				t.Errorf("Check gives the error %v and %d lost updates, want neither", checked.Err, len(checked.Dropped))
			}
			for _, when := range []string{"the edit", "another read"} {
				p.Publish(edit)
				if got := readHost(p.Serving(file.Domain())); got != c.want {
					t.Errorf("after %s, crm has %q, want %q", when, got, c.want)
				}
			}
		})
	}
}

// Releases up to 1.8 noted a stand-in in the baseline.
func TestBaselineWithNoteOfStandIn(t *testing.T) {
	p, file := newMember(t), hostZone(t, "3")
	p.Publish([]Change{{Apex: file.Domain(), Zone: file, FileHash: 1}})
	updateHost(t, p, "2 3")
	note := wire.RR{Owner: stateOwner(file, []byte("\x09_stand-in")), Type: 65303, Data: []byte("\x03crm\x07example\x00\xc0\x00\x02\x02")}
	noted, err := file.Apply(&zone.Changeset{Add: []wire.RR{note}})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Storage.StoreBaseline(noted); err != nil {
		t.Fatal(err)
	}
	if c, err := p.Storage.CompareWithFile(p.Serving(file.Domain())); err != nil || !c.Empty() || len(c.Added) != 1 {
		t.Errorf("CompareWithFile = %+v, %v, want one added record and no drift", c, err)
	}
	p.Publish([]Change{{Apex: file.Domain(), Zone: hostZone(t, "3 4"), FileHash: 2}})
	if z := p.Serving(file.Domain()); readHost(z) != "2 3 4" || has(z, &note) {
		t.Errorf("after an edit, crm has %q, want 2 3 4, and no note in the zone", readHost(z))
	}
}
