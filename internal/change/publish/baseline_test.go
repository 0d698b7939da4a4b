package publish

import (
	"cmp"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"

	"geodns/internal/dns/lineage"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
)

// A copy from another primary gets an edited file. On that primary, updates had deleted old and added dynamic.
func TestMergeAfterPromotion(t *testing.T) {
	const theirs = "app A 192.0.2.1\nold A 192.0.2.9\nttl 60 A 192.0.2.5\n"
	const edited = "app A 192.0.2.2\nold A 192.0.2.9\nttl 30 A 192.0.2.5\n"
	const exact = "app A 192.0.2.2\ndynamic A 192.0.2.7\nttl 30 A 192.0.2.5\n"
	const guessed = exact + "app A 192.0.2.1\nold A 192.0.2.9\n"
	for _, tt := range []struct {
		name                string
		before, after, file string // what is offered before and after the transfer, and by the checkout
		want                string
		kept                int
	}{
		{name: "with the version", before: theirs, want: exact},
		{name: "later", after: theirs, want: exact},
		{name: "from a matching checkout", file: theirs, want: exact},
		{name: "for another version", before: edited, after: edited, file: edited, want: guessed, kept: 2},
		{name: "none", want: guessed, kept: 2},
	} {
		p, parse := newMember(t), func(text string) *zone.Zone { return zoneOf(t, "example.", text) }
		z, err := p.withFile(parse("app A 192.0.2.1\ndynamic A 192.0.2.7\nttl 60 A 192.0.2.5\n"), parse(theirs))
		err = cmp.Or(err, p.Storage.OfferBaseline(parse(tt.before)))
		p.Install(z, nil, zonestore.FromTransfer, "AXFR", nil)
		err = cmp.Or(err, p.Storage.OfferBaseline(parse(tt.after)), p.Storage.OfferFile(parse(tt.file)))

		changes := []Change{{Apex: z.Domain(), Zone: parse(edited), FileHash: 1, Reapply: true}}
		if kept := p.Check(changes, Rest{})[0].Kept; len(kept) != tt.kept {
			t.Errorf("baseline %s: Check warns of %q, want %d records", tt.name, zonefile.Lines(kept, 9), tt.kept)
		}
		p.Publish(changes)
		if c := Difference(p.Serving(z.Domain()), parse(tt.want)); !c.Empty() {
			t.Errorf("baseline %s: the merge has %q, want %q instead", tt.name, zonefile.Lines(c.Del, 9), zonefile.Lines(c.Add, 9))
		}
		if err != nil {
			t.Errorf("baseline %s: %v", tt.name, err)
		}
	}
}

// newMember returns the Publisher of a primary in fleet.servers, whose zones take updates.
func newMember(t *testing.T) *Publisher {
	store, err := zonestore.Open(filepath.Join(t.TempDir(), "db"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	settings := ZoneSettings{Member: true, Updates: true}
	settings.Writer = lineage.Writer{Role: lineage.Role{Term: 1, Primary: "ns1"}, Run: 1}
	p := New(conditions.New(snapshot.NewCurrent(), conditions.Options{}), Options{
		Store: store, Rules: rules(func([]byte) ZoneSettings { return settings }),
	})
	t.Cleanup(func() {
		p.Storage.Close()
		_ = store.Close()
	})
	return p
}

// The primary offers the baseline that its stamp names, also before the first update.
func TestPrimaryKeepsItsBaseline(t *testing.T) {
	p, file := newMember(t), zoneOf(t, "example.", "app A 192.0.2.1\n")
	p.Publish([]Change{{Apex: file.Domain(), Zone: file, FileHash: 1}})
	for _, k := range []Kind{KindSerial, KindFullTransfer, KindUpdate} {
		err := p.Edit(file.Domain(), k, func(cur *zone.Zone) []Version {
			next, changes, _ := Advance(cur, &zone.Changeset{})
			return []Version{{Zone: next, Changes: changes}}
		})
		if got := p.Storage.Baseline(file.Domain(), lineage.Of(p.Serving(file.Domain())).Baseline()); err != nil || got == nil {
			t.Errorf("after a change of kind %d: Baseline = %v, %v; want the file", k, got, err)
		}
	}
}

// loadApp publishes a file in which app has one address, and returns the version.
func loadApp(t *testing.T, p *Publisher, host uint64) *zone.Zone {
	file := zoneOf(t, "example.", fmt.Sprintf("app A 192.0.2.%d\n", host))
	p.Publish([]Change{{Apex: file.Domain(), Zone: file, FileHash: host}})
	return p.Serving(file.Domain())
}

// An edit changes an address from 1 to 2, and is rolled back. Another member then loads that file, and one with 3.
func TestRollbackAndPromotion(t *testing.T) {
	for _, tt := range []struct {
		name             string
		copies           []int // the versions that reach the member
		bare, afterwards bool  // no baseline arrives; the member makes the rollback itself
		filesOnly        bool  // the zone has had no update, so it needs no baseline
	}{
		{name: "in step", copies: []int{0, 1, 2}},
		{name: "after missing the edit", copies: []int{0, 2}},
		{name: "without a baseline", copies: []int{2}, bare: true},
		{name: "without a baseline or updates", copies: []int{2}, bare: true, filesOnly: true},
		{name: "on the new primary", copies: []int{0, 1}, afterwards: true},
	} {
		former, p := newMember(t), newMember(t)
		copyVersion := func(i int, z *zone.Zone) {
			if !slices.Contains(tt.copies, i) {
				return
			}
			if !tt.bare && p.Storage.LacksBaseline(z) {
				_ = p.Storage.OfferBaseline(former.Storage.Baseline(z.Domain(), lineage.Of(z).Baseline()))
			}
			p.Install(z, nil, zonestore.FromTransfer, "IXFR", nil)
		}
		good := loadApp(t, former, 1)
		rollBack := func(p *Publisher) *zone.Zone {
			_ = p.Edit(good.Domain(), KindRollback, func(cur *zone.Zone) []Version {
				next, changes, _ := Rollback(cur, zone.Diff(cur, good))
				return []Version{{Zone: next, Changes: changes}}
			})
			return p.Serving(good.Domain())
		}
		if !tt.filesOnly {
			_ = former.Edit(good.Domain(), KindUpdate, func(cur *zone.Zone) []Version {
				next, changes, _ := Advance(cur, &zone.Changeset{})
				return []Version{{Zone: next, Changes: changes}}
			})
			good = former.Serving(good.Domain())
		}
		copyVersion(0, good)
		copyVersion(1, loadApp(t, former, 2))
		copyVersion(2, rollBack(former))
		if loadApp(t, p, 2); tt.afterwards {
			rollBack(p)
		}
		if c := Difference(good, loadApp(t, p, 2)); !c.Empty() {
			t.Errorf("%s: the unchanged file adds %q, want the rollback to stay", tt.name, zonefile.Lines(c.Add, 9))
		}
		next := zoneOf(t, "example.", "app A 192.0.2.3\n")
		warned := p.Check([]Change{{Apex: next.Domain(), Zone: next, FileHash: 3}}, Rest{})[0].Kept
		if kept := Removed(loadApp(t, p, 3), next); len(kept) != len(warned) || len(kept) > 0 != (tt.bare && !tt.filesOnly) {
			t.Errorf("%s: the next edit keeps %q and warns of %d; want a leftover only after updates without a baseline, and a warning then",
				tt.name, zonefile.Lines(kept, 9), len(warned))
		}
	}
}

// Format 1.6 marked a guess by serial 0, which a file can have too.
func TestOldBaselineWithSerialZero(t *testing.T) {
	p := newMember(t)
	z := loadApp(t, p, 1)
	p.Storage.Flush()
	file, _, _ := WithSerial(zoneOf(t, "example.", "deleted A 192.0.2.9\n"), 0)
	stored := p.o.Store.PutContent(z.Domain(), zonestore.Seed, zonestore.Version{}, zonestore.Hash{}, zonestore.RecordsOf(file))
	if got, guessed, err := p.Storage.baselineFor(z, file); cmp.Or(stored, err) != nil || guessed || got.Digest() != file.Digest() {
		t.Errorf("baselineFor: guessed %t, error %v; want the stored records", guessed, cmp.Or(stored, err))
	}
}
