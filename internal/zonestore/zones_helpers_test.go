package zonestore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"

	"geodns/internal/dns/wire"
)

// name converts a name without escapes to wire form.
func name(text string) wire.Domain {
	var out []byte
	for _, label := range strings.Split(strings.TrimSuffix(text, "."), ".") {
		if label != "" {
			out = append(append(out, byte(len(label))), label...)
		}
	}
	return wire.Domain(append(out, 0))
}

func soaOf(apex wire.Domain, serial uint32) wire.RR {
	data := binary.BigEndian.AppendUint32([]byte{0, 0}, serial)
	return wire.RR{Owner: []byte(apex), Type: wire.TypeSOA, TTL: 3600, Data: append(data, make([]byte, 16)...)}
}

// hostOf returns the A record of host number n.
func hostOf(apex wire.Domain, n uint32) wire.RR {
	label := fmt.Sprintf("h%d", n)
	owner := append(append([]byte{byte(len(label))}, label...), apex...)
	return wire.RR{Owner: owner, Type: wire.TypeA, TTL: 60, Data: binary.BigEndian.AppendUint32(nil, n)}
}

// step returns a change that adds an A record and increases the serial by n.
func step(apex wire.Domain, from, n uint32) *Change {
	return &Change{
		From: from, Version: Version{Serial: from + n, At: day, Origin: FromUpdate, By: "farm."},
		Del: []wire.RR{soaOf(apex, from)},
		Add: []wire.RR{soaOf(apex, from+n), hostOf(apex, from)},
	}
}

// small returns a zone with a few records.
func small(apex wire.Domain, serial uint32) Records {
	ns := wire.RR{Owner: []byte(apex), Type: wire.TypeNS, TTL: 300, Data: []byte(name("ns1.example."))}
	return listed([]wire.RR{soaOf(apex, serial), ns})
}

// copied returns a deep copy of rr.
func copied(rr *wire.RR) wire.RR {
	return wire.RR{Owner: bytes.Clone(rr.Owner), Type: rr.Type, TTL: rr.TTL, Data: bytes.Clone(rr.Data)}
}

func collect(t testing.TB, each Records) (list []wire.RR) {
	t.Helper()
	must(t, each(func(rr *wire.RR) error { list = append(list, copied(rr)); return nil }))
	return list
}

func listed(list []wire.RR) Records {
	return func(yield func(*wire.RR) error) error {
		for i := range list {
			if err := yield(&list[i]); err != nil {
				return err
			}
		}
		return nil
	}
}

func contentOf(t testing.TB, s *Store, apex wire.Domain, kind Kind) (c Content, list []wire.RR) {
	t.Helper()
	c, err := s.Content(apex, kind, func(rr *wire.RR) error { list = append(list, copied(rr)); return nil })
	must(t, err)
	return c, list
}

// serials returns the sequence of serials in the journal.
func serials(t testing.TB, s *Store, apex wire.Domain, from uint32) []uint32 {
	t.Helper()
	list := []uint32{from}
	must(t, s.Journal(apex, from, func(c *Change) error { list = append(list, c.Serial); return nil }))
	return list
}

// These callbacks discard changes and records.
func ignoreChange(*Change) error  { return nil }
func ignoreRecord(*wire.RR) error { return nil }

func openTemp(t testing.TB) (*Store, string) {
	t.Helper()
	var log logged
	path := filepath.Join(t.TempDir(), "geodns.db")
	s := mustOpen(t, path, &log)
	t.Cleanup(func() {
		_ = s.Close()
		if log.Len() > 0 {
			t.Errorf("logged: %s", log.String())
		}
	})
	return s, path
}

func reopen(t testing.TB, s *Store, path string) *Store {
	t.Helper()
	mustClose(t, s)
	next := mustOpen(t, path, &logged{})
	t.Cleanup(func() { _ = next.Close() })
	return next
}

// expect fails the test unless err matches kind and contains the given text.
func expect(t testing.TB, what string, err, kind error, says string) {
	t.Helper()
	if err == nil || kind != nil && !errors.Is(err, kind) || !strings.Contains(err.Error(), says) {
		t.Errorf("%s: error %v, want %v that says %q", what, err, kind, says)
	}
}

// generationsIn returns the generations that have blobs and those that are referenced.
func generationsIn(t testing.TB, s *Store) (there, used map[uint64]bool) {
	t.Helper()
	there, used = map[uint64]bool{}, map[uint64]bool{}
	must(t, s.view(func(tx *bolt.Tx) error {
		for _, bucket := range []string{bucketContents, bucketChanges} {
			must(t, tx.Bucket([]byte(bucket)).ForEach(func(k, _ []byte) error {
				there[binary.BigEndian.Uint64(k)] = true
				return nil
			}))
		}
		return eachHead(tx, func(_ wire.Domain, h *head, err error) error {
			for _, gen := range h.generations() {
				used[gen] = true
			}
			return err
		})
	}))
	return there, used
}

// tidy fails the test if any blobs are unreferenced.
func tidy(t testing.TB, s *Store) {
	t.Helper()
	there, used := generationsIn(t, s)
	for gen := range there {
		if !used[gen] {
			t.Errorf("nothing leads to generation %d", gen)
		}
	}
}
