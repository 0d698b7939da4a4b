package geo

import (
	"fmt"
	"net/netip"
	"os"
	"testing"

	"geodns/internal/base/riskychange"
)

func expectArea(t *testing.T, table *Table, address, want string) {
	t.Helper()
	n, _ := table.Find(netip.MustParseAddr(address))
	if p := table.Place(n); p.Country+p.Subdivision != want {
		t.Errorf("%s is in %q, want %q", address, p.Country+p.Subdivision, want)
	}
}

func TestBrokenNewSourceChangesNothing(t *testing.T) {
	good := Options{Feeds: []Feed{{File: fileOf(t, []byte("5.0.0.0/24,DE\n"))}}}
	broken := fileOf(t, []byte("<html>\n"))
	for _, o := range []Options{{Databases: []string{broken}}, {Networks: broken}} {
		k := NewTableKeeper(good)
		_, _, _ = k.Reload()
		k.Reconfigure(o)
		table, _, err := k.Reload()
		if err == nil {
			t.Error("got no error, want one about the new file")
		}
		expectArea(t, table, "5.0.0.1", "DE")
		k.Reconfigure(Options{})
		table, _, _ = k.Reload()
		expectArea(t, table, "5.0.0.1", "")
	}
}

func TestHeldFeedThatMovesInTheList(t *testing.T) {
	strict := riskychange.Policy{Level: riskychange.Strict, ShrinkLimit: 50}
	var lines []byte
	for n := range 20 {
		lines = fmt.Appendf(lines, "5.0.%d.0/24,DE\n", n)
	}
	held := Feed{File: fileOf(t, lines)}
	k := NewTableKeeper(Options{Feeds: []Feed{held}})
	_, _, _ = k.ReloadWithin(strict)
	if err := os.WriteFile(held.File, []byte("5.0.0.0/24,DE\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, _, _ = k.ReloadWithin(strict)
	k.Reconfigure(Options{Feeds: []Feed{{File: fileOf(t, []byte("6.0.0.0/24,FR\n"))}, held}})
	table, _, _ := k.ReloadWithin(strict)
	expectArea(t, table, "5.0.0.1", "DE")
}
