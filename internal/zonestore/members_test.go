package zonestore

import (
	"path/filepath"
	"testing"

	bolt "go.etcd.io/bbolt"

	"geodns/internal/dns/wire"
)

func TestMembers(t *testing.T) {
	var log logged
	path := filepath.Join(t.TempDir(), "geodns.db")
	s := mustOpen(t, path, &log)
	reopened := func(when string, want Member) {
		t.Helper()
		mustClose(t, s)
		s = mustOpen(t, path, &log)
		if z, err := s.Zone(sampleApex); err != nil || z.Member != want {
			t.Errorf("%s: %+v, %v, want %+v", when, z.Member, err, want)
		}
		must(t, holdsZones(t, s, when))
	}
	first, second := Member{"\x03cat\x00", "first"}, Member{"\x03cat\x00", "second"}
	must(t, s.SetMembers(map[wire.Domain]Member{sampleApex: first}))
	fillZones(t, s)
	reopened("set before the zone was stored", first)
	must(t, s.SetMembers(map[wire.Domain]Member{sampleApex: second}))
	reopened("changed", second)

	mustClose(t, s)
	writeRaw(t, path, func(tx *bolt.Tx) error {
		h, err := readHead(tx, sampleApex)
		must(t, err)
		h.member = Member{}
		old := encodeHead(h)
		old = old[:len(old)-len(appendText(appendText(appendText(appendPrivacy(nil, Privacy{}), ""), ""), ""))]
		must(t, put(tx, bucketZones, string(sampleApex), old[:len(old)-2])) // without the two empty texts
		return put(tx, bucketMeta, keyLayout, []byte("1.3"))
	})
	s = mustOpen(t, path, &log)
	reopened("layout 1.3", Member{})
	mustClose(t, s)
	if log.Len() > 0 {
		t.Errorf("logged: %s", log.String())
	}
}
