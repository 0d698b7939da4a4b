package lineage

import (
	"cmp"
	"reflect"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

func writer(term, run uint64) Writer { return Writer{Role{term, "ns1"}, run} }

// next returns a version that w makes from v.
func next(v Version, w Writer, serial uint32) Version {
	return Version{v.Next(w), serial, zone.Digest(w.Run<<32 | uint64(serial))}
}

func TestHistories(t *testing.T) {
	first := next(Version{}, writer(1, 1), 10)
	lost := next(first, writer(1, 1), 12)
	promoted := next(first, writer(2, 2), 100_010)
	restarted := next(promoted, writer(2, 3), 100_011)
	restored := next(first, writer(1, 4), 12)
	opposite := map[Relation]Relation{Ahead: Behind, Behind: Ahead}
	for _, tt := range []struct {
		name     string
		v, other Version
		want     Relation
		shared   uint32
		outranks bool
	}{
		{"itself", first, first, Same, 10, false},
		{"a missing zone", first, Version{}, Ahead, 0, true},
		{"an earlier version", lost, first, Ahead, 10, true},
		{"a later version", first, lost, Behind, 10, false},
		{"two runs back", restarted, first, Ahead, 10, true},
		{"after the branch", restarted, lost, Forked, 10, true},
		{"two branches from one version", promoted, restored, Forked, 10, true},
		{"a lower term with a higher serial", next(lost, writer(1, 1), 200_000), promoted, Forked, 10, false},
		{"the same serial after a restore", restored, lost, Forked, 10, false},
		{"the same run and serial with other records", lost, Version{lost.Stamp, 12, 1}, Unrelated, 0, false},
		{"another beginning", next(Version{}, writer(1, 9), 20), lost, Unrelated, 0, true},
		{"without stamps", Version{Serial: 2, Digest: 2}, Version{Serial: 1, Digest: 1}, Ahead, 1, true},
	} {
		if got, shared := Relate(tt.v, tt.other); got != tt.want || shared != tt.shared {
			t.Errorf("%s: Relate = %s, %d; want %s, %d", tt.name, got, shared, tt.want, tt.shared)
		}
		want := cmp.Or(opposite[tt.want], tt.want)
		if got, shared := Relate(tt.other, tt.v); got != want || shared != tt.shared {
			t.Errorf("%s, reversed: Relate = %s, %d; want %s, %d", tt.name, got, shared, want, tt.shared)
		}
		if got := tt.v.Outranks(tt.other); got != tt.outranks {
			t.Errorf("%s: Outranks = %t, want %t", tt.name, got, tt.outranks)
		}
	}
	for run := range uint64(100) {
		restarted = next(restarted, writer(2, 10+run), restarted.Serial+1)
	}
	if got, _ := Relate(restarted, first); len(restarted.Past) != maxPast || got != Unrelated {
		t.Errorf("after 100 restarts: got %d branches and %s, want %d and %s", len(restarted.Past), got, maxPast, Unrelated)
	}
	if (Role{2, "a"}).Compare(Role{2, "b"}) <= 0 || (Role{3, "b"}).Compare(Role{2, "a"}) <= 0 {
		t.Error("Compare prefers the wrong role, want the higher term and then the first name")
	}
}

func TestRecord(t *testing.T) {
	apex, b := []byte("\x07example\x00"), zone.NewBuilder()
	b.Add(&wire.RR{Owner: apex, Type: wire.TypeSOA, Data: make([]byte, 22)})
	b.Add(&wire.RR{Owner: apex, Type: wire.TypeNS, Data: []byte{0}})
	plain, _ := b.Finish()
	z := plain
	for _, s := range []Stamp{{Writer: writer(1, 1)}, {writer(2, 2), 7, []Branch{{1, 10}}, 9, true, Updated, true}, {Writer: writer(3, 3), Content: FilesOnly}, {}} {
		var err error
		if z, err = z.Apply(Set(z, s)); err != nil || !reflect.DeepEqual(Of(z), s) || !Set(z, s).Empty() {
			t.Fatalf("got %+v, %v; want %+v", Of(z), err, s)
		}
	}
	if z.Digest() != plain.Digest() {
		t.Error("the record has not been removed")
	}
}

// Stored zones hold the record, so its layout must not change.
func TestLayout(t *testing.T) {
	const want = "\x01" + "\x00\x00\x00\x00\x00\x00\x00\x02" + "\x00\x00\x00\x00\x00\x00\x00\x03" + "\x00\x00\x00\x00\x00\x00\x00\x04" + "\x03ns1" +
		"\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x06"
	if got := (Stamp{writer(2, 3), 4, []Branch{{5, 6}}, 0, false, ContentUnknown, false}).encode(); string(got) != want {
		t.Errorf("encode() = %q, want %q", got, want)
	}
	const partial = want + "\x00\x00\x00\x00\x00\x00\x00\x07\x01"
	if got := (Stamp{writer(2, 3), 4, []Branch{{5, 6}}, 7, true, ContentUnknown, false}).encode(); string(got) != partial {
		t.Errorf("with a partial baseline, encode() = %q, want %q", got, partial)
	}
	const flagged = partial + "\x06"
	if got := (Stamp{writer(2, 3), 4, []Branch{{5, 6}}, 7, true, Updated, true}).encode(); string(got) != flagged {
		t.Errorf("with flags, encode() = %q, want %q", got, flagged)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(Stamp{writer(2, 3), 4, []Branch{{5, 6}}, 7, true, Updated, true}.encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if s := decode(data); !reflect.DeepEqual(decode(s.encode()), s) {
			t.Errorf("%+v does not survive encoding", s)
		}
	})
}
