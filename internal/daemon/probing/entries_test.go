package probing

import (
	"slices"
	"testing"

	"geodns/internal/dns/wire"
)

// fakeUsers has the entry that each zone uses, and counts the searches of all zones.
type fakeUsers struct {
	entries  map[wire.Domain]string
	searches int
}

func (u *fakeUsers) needs(apex wire.Domain, entry string) bool { return u.entries[apex] == entry }

func (u *fakeUsers) listNeeding(entry string) (zones []wire.Domain) {
	u.searches++
	for apex := range u.entries {
		if u.needs(apex, entry) {
			zones = append(zones, apex)
		}
	}
	return zones
}

func TestEntryIsKeptUntilItsLastUse(t *testing.T) {
	var e Entries
	e.configure(entriesByName{"old": {Name: "old"}})
	e.configure(entriesByName{"new": {Name: "new"}})
	e.configure(entriesByName{"new": {Name: "new"}}) // as after a failed upgrade
	u := &fakeUsers{entries: map[wire.Domain]string{"a": "old", "b": "old", "c": "old"}}
	for _, apex := range []wire.Domain{"a", "b", "c"} {
		if kept := e.dropUnused(u); !slices.Equal(kept, []string{"old"}) || e.all()["old"] == nil {
			t.Fatalf("while %s uses it, the kept entries are %q, want old", apex, kept)
		}
		u.entries[apex] = "new"
	}
	if kept := e.dropUnused(u); kept != nil || e.all()["old"] != nil || e.all()["new"] == nil {
		t.Errorf("after the last use, the entries are %v, want only new", e.all())
	}
	if u.searches != 2 {
		t.Errorf("all zones were searched %d times, want 2: at first and before the drop", u.searches)
	}
}
