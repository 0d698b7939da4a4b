package publish

import (
	"cmp"
	"log/slog"
	"path/filepath"
	"testing"

	"geodns/internal/dns/lineage"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/world"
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
		err = cmp.Or(err, p.Storage.OfferBaseline(&Baseline{Zone: parse(tt.before)}))
		p.Install(z, nil, zonestore.FromTransfer, "AXFR", nil)
		err = cmp.Or(err, p.Storage.OfferBaseline(&Baseline{Zone: parse(tt.after)}), p.Storage.OfferFile(parse(tt.file)))

		changes := []Change{{Apex: z.Apex(), Zone: parse(edited), File: 1, Reapply: true}}
		if kept := p.Check(changes)[0].Kept; len(kept) != tt.kept {
			t.Errorf("baseline %s: Check warns of %q, want %d records", tt.name, zonefile.Lines(kept, 9), tt.kept)
		}
		p.Publish(changes)
		if c := Difference(p.Serving(z.Apex()), parse(tt.want)); !c.Empty() {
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
	p := New(conditions.New(world.NewCurrent(), conditions.Options{}), Options{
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
	p.Publish([]Change{{Apex: file.Apex(), Zone: file, File: 1}})
	for _, k := range []Kind{KindSerial, KindFullTransfer, KindUpdate} {
		err := p.Edit(file.Apex(), k, func(cur *zone.Zone) []Version {
			next, changes, _ := Advance(cur, &zone.Changeset{})
			return []Version{{Zone: next, Changes: changes}}
		})
		if got := p.Storage.Baseline(file.Apex(), lineage.Of(p.Serving(file.Apex())).Baseline()); err != nil || got == nil {
			t.Errorf("after a change of kind %d: Baseline = %v, %v; want the file", k, got, err)
		}
	}
}
