package zonestore

import (
	"bytes"
	"slices"
	"testing"

	bolt "go.etcd.io/bbolt"

	"geodns/internal/dns/wire"
)

// bulky returns a change of more than two stages.
func bulky(apex wire.Domain, from uint32) *Change {
	c := step(apex, from, 1)
	for i := range uint32(stagedChange) {
		rr := hostOf(apex, 1<<24+i)
		rr.Type, rr.Data = 65280, bytes.Repeat(rr.Data, 50)
		c.Add = append(c.Add, rr)
	}
	return c
}

// changeBlobs returns the blobs of all changes, without their generation and checksum, and the number of the last transaction.
func changeBlobs(t *testing.T, s *Store) (list []string, transaction int) {
	must(t, s.view(func(tx *bolt.Tx) error {
		transaction = tx.ID()
		return tx.Bucket([]byte(bucketChanges)).ForEach(func(k, v []byte) error {
			list = append(list, string(k[8:])+string(v[sealSize:]))
			return nil
		})
	}))
	return list, transaction
}

func storeWithZone(t *testing.T, apex wire.Domain) (*Store, string) {
	s, path := openTemp(t)
	must(t, s.PutContent(apex, Current, Version{Serial: 1, At: day}, Hash{}, small(apex, 1)))
	return s, path
}

// A large change takes a transaction for each stage, and is stored as it would be by a single one.
func TestStagedChange(t *testing.T) {
	t.Parallel()
	apex := name("example.org.")
	c := bulky(apex, 1)
	staged, _ := storeWithZone(t, apex)
	together, _ := storeWithZone(t, apex)
	must(t, staged.Append(apex, c))
	must(t, together.appendTogether(apex, c))
	got, last := changeBlobs(t, staged)
	want, lastTogether := changeBlobs(t, together)
	if !slices.Equal(got, want) || last != lastTogether+2 {
		t.Errorf("%d blobs in %d more transactions, want the same %d blobs in 2 more", len(got), last-lastTogether, len(want))
	}
}

func TestFailedStagedChangeLeavesNothing(t *testing.T) {
	t.Parallel()
	apex := name("example.org.")
	s, _ := storeWithZone(t, apex)
	c := bulky(apex, 1)
	c.Add = append(c.Add, hostOf(name("example.com."), 1))
	expect(t, "a foreign record at the end", s.Append(apex, c), nil, "not in zone")
	if left, _ := changeBlobs(t, s); len(left) > 0 {
		t.Errorf("%d blobs are left", len(left))
	}
}

// After a crash between two stages, the zone is as it was, and its next change drops the staged blobs.
func TestInterruptedStagedChange(t *testing.T) {
	t.Parallel()
	apex := name("example.org.")
	s, path := storeWithZone(t, apex)
	h, err := s.lookup(apex)
	must(t, err)
	p, err := pack(apex, bulky(apex, 1), nil)
	must(t, err)
	must(t, s.commit(0, func(b *batch) error {
		b.putBlobs(h.journal, h.next, p, 1)
		return nil
	}))
	s = reopen(t, s, path)
	if got := serials(t, s, apex, 1); s.Rebuilt() || len(got) != 1 {
		t.Fatalf("rebuilt: %v; serials %v", s.Rebuilt(), got)
	}
	must(t, s.Append(apex, step(apex, 1, 1)))
	var added []wire.RR
	must(t, s.Journal(apex, 1, func(c *Change) error { added = c.Add; return nil }))
	if left, _ := changeBlobs(t, s); len(left) != 1 || len(added) != 2 {
		t.Errorf("%d blobs and %d added records, want 1 and 2", len(left), len(added))
	}
}

// If the size limit stops a change after its first stage, that space is free again.
func TestStagedChangeAtTheSizeLimit(t *testing.T) {
	t.Parallel()
	apex := name("example.org.")
	s, _ := storeWithZone(t, apex)
	s.SetLimits(Limits{Total: 8 << 20})
	if s.Append(apex, bulky(apex, 1)) == nil {
		t.Fatal("the change was stored beyond the limit")
	}
	if left, _ := changeBlobs(t, s); len(left) > 0 {
		t.Errorf("%d blobs are left", len(left))
	}
	must(t, s.Append(apex, step(apex, 1, 1)))
}
