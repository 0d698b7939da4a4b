package publish

import (
	"log/slog"
	"path/filepath"
	"testing"

	"geodns/internal/zonestore"
)

// Otherwise a promoted server would hold a current file, and a former primary would export its copy.
func TestNewAddressesOfAnAliasAreNoEdit(t *testing.T) {
	store, err := zonestore.Open(filepath.Join(t.TempDir(), "db"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	s := newServer(t)
	s.o.Store = store
	defer s.Storage.Flush()

	const text = "www ALIAS lb.cloud.example.\n"
	s.load("a.test.", text)
	first := s.served("a.test.").Zone
	for _, addrs := range [][]string{{"198.51.100.1"}, {"198.51.100.2", "2001:db8::2"}, nil} {
		before := s.served("a.test.").Zone
		s.resolves("lb.cloud.example.", addrs...)
		z := s.served("a.test.").Zone
		if z == before {
			t.Fatalf("%v: no new version", addrs)
		}
		if !Matches(z, zoneOf(t, "a.test.", text)) {
			t.Errorf("%v: the zone does not match its file", addrs)
		}
		if c := Difference(before, z); !c.Empty() {
			t.Errorf("%v: %d records are reported as deleted, and %d as added", addrs, len(c.Del), len(c.Add))
		}
		if len(s.Storage.Since(z, first.Serial()).Names) > 0 {
			t.Errorf("%v: the look-up counts as an edit", addrs)
		}
	}
	for _, edited := range []string{"www ALIAS other.cloud.example.\n", "www A 198.51.100.1\n", text, text + "mail A 198.51.100.1\n"} {
		s.resolves("lb.cloud.example.", "198.51.100.1")
		before := s.served("a.test.").Zone
		if Matches(before, zoneOf(t, "a.test.", edited)) {
			t.Errorf("%q matches the previous version", edited)
		}
		if err := s.editTo("a.test.", edited); err != nil {
			t.Fatal(err)
		}
		if len(s.Storage.Since(s.served("a.test.").Zone, before.Serial()).Names) == 0 {
			t.Errorf("%q does not count as an edit", edited)
		}
	}
}
