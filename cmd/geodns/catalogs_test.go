package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/tests/harness"
)

// plainText returns a zone with only static records.
func plainText(text string) string {
	return "$TTL 60\n@ SOA ns1.example.net. hostmaster 1 3600 600 604800 60\n@ NS ns1.example.net.\n@ TXT " + text + "\n"
}

// catalogued returns a primary with three zones in a catalog, and a secondary that consumes it.
func catalogued(t *testing.T) (primary, secondary *site) {
	t.Helper()
	at := harness.FreePort(t)
	primary = startSiteWith(t, fmt.Sprintf("store: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1], notify: [%q]}\ncatalog: {produce: cat.example}\n%s", at, unwatched),
		[2]string{"zones/b.example.zone", plainText("b")}, [2]string{"zones/c.example.zone", plainText("c")})
	secondary = newSite(t)
	secondary.write("geodns.yaml", fmt.Sprintf("listen: [%q]\nstore: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\ncatalog: {consume: [{zone: cat.example, primaries: [%q]}]}\n", at, primary.addr()))
	secondary.begin()
	return primary, secondary
}

func (s *site) remove(names ...string) {
	s.t.Helper()
	for _, name := range names {
		if err := os.Remove(filepath.Join(s.dir, name)); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *site) restart() {
	s.t.Helper()
	if err := s.end(); err != nil {
		s.t.Fatal(err)
	}
	s.log = &harness.Output{} // begin waits for "serving" in this log
	s.begin()
}

// await waits until a condition holds.
func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	harness.Await(t, what, ok)
}

// awaitLog waits until the log contains text.
func (s *site) awaitLog(text string) {
	s.t.Helper()
	await(s.t, "the log says "+text, func() bool { return strings.Contains(s.log.String(), text) })
}

// copied lists the secondary zones that the server is serving.
func (s *site) copied() string {
	s.t.Helper()
	_, out, _ := s.geodns("zone", "status")
	var names []string
	for line := range strings.Lines(out) {
		if f := strings.Fields(line); len(f) > 1 && f[len(f)-1] == "serving" {
			names = append(names, strings.TrimSuffix(f[0], ".example."))
		}
	}
	return strings.Join(names, " ")
}

// Regression: a primary demoted to secondary silently kept serving its old files, because files
// take precedence over catalog members.
func TestFileHidesCatalogMember(t *testing.T) {
	_, secondary := catalogued(t)
	await(t, "all members are copied", func() bool { return secondary.copied() == "a b c cat" })
	secondary.write("zones/b.example.zone", plainText("old"))
	secondary.geodns("reload")
	hidden := func() bool {
		return strings.Contains(strings.Join(secondary.status().Warnings, "\n"), "served from local files, not from their primaries: b.example. (catalog cat.example.)")
	}
	await(t, "status says so", hidden)
	if log := secondary.log.String(); !strings.Contains(log, "served from local files") {
		t.Errorf("not logged:\n%s", log)
	}
	secondary.remove("zones/b.example.zone")
	secondary.geodns("reload")
	await(t, "the copy is served", func() bool {
		_, out, _ := secondary.geodns("zone", "export", "b.example")
		return !hidden() && strings.Contains(out, "TXT\t\"b\"")
	})
}

// Regression: when a catalog lost most of its members, consumers immediately deleted those zones
// and their stored copies.
func TestCatalogShrinks(t *testing.T) {
	primary, secondary := catalogued(t)
	await(t, "all members are copied", func() bool { return secondary.copied() == "a b c cat" })
	primary.remove("zones/a.example.zone", "zones/b.example.zone")
	primary.must("reload", "--force")
	held := func() bool {
		return strings.Contains(strings.Join(secondary.status().Reasons, "\n"), "catalog cat.example. was not updated: 2 of the 3 zones in the catalog would be removed")
	}
	await(t, "the secondary reports what it refused", held)
	if got := secondary.copied(); got != "a b c cat" {
		t.Errorf("after the refused catalog, the secondary serves %q; want a b c cat", got)
	}
	secondary.restart()
	await(t, "it says so after a restart, too", held)
	if got := secondary.copied(); got != "a b c cat" {
		t.Errorf("after a restart, the secondary serves %q; want a b c cat", got)
	}
	if code, _, errs := secondary.geodns("reload", "--force"); code != cli.ExitOK ||
		!strings.Contains(errs, "zones that it no longer lists will be removed") {
		t.Errorf("reload --force: exit code %d, stderr %q; want success, and a warning that zones will be removed", code, errs)
	}
	await(t, "the zones are removed", func() bool { return secondary.copied() == "c cat" && !held() })
	if _, out, _ := secondary.geodns("status"); strings.Contains(out, "nothing changed") {
		t.Errorf("the status is:\n%swant no claim that the forced reload changed nothing", out)
	}
}

// Regression: a broken catalog replaced the last good one in the store, so all members disappeared
// at the next restart.
func TestCatalogBreaks(t *testing.T) {
	primary, secondary := catalogued(t)
	await(t, "all members are copied", func() bool { return secondary.copied() == "a b c cat" })
	config, err := os.ReadFile(primary.config)
	if err != nil {
		t.Fatal(err)
	}
	primary.write("geodns.yaml", strings.Replace(string(config), "catalog: {produce: cat.example}", "", 1))
	primary.write("zones/cat.example.zone", "$TTL 60\n@ SOA ns1.example.net. hostmaster 4000000000 3600 600 604800 60\n@ NS ns1.example.net.\nversion TXT 2\nx.zones PTR a.example.\nx.zones PTR b.example.\n")
	primary.restart()
	await(t, "the secondary reports why it refused it", func() bool {
		_, out, _ := secondary.geodns("zone", "status", "cat.example")
		return strings.Contains(out, "invalid catalog: x.zones.cat.example.: the member has 2 PTR records")
	})
	secondary.restart()
	if got := secondary.copied(); got != "a b c cat" {
		t.Errorf("after a restart, the secondary serves %q; want a b c cat", got)
	}
}

// Regression: if two catalogs listed a zone, the first one configured took it from its current
// owner. The old owner's data then stayed because its serial was no lower (RFC 9432 5.2).
func TestCatalogsClash(t *testing.T) {
	at := harness.FreePort(t)
	provider := func(name string) *site {
		return startSiteWith(t, fmt.Sprintf("control: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1], notify: [%q]}\ncatalog: {produce: %s.cat}\n%s", at, name, unwatched),
			[2]string{"zones/m.example.zone", plainText(name)})
	}
	first, second := provider("first"), provider("second")
	first.remove("zones/m.example.zone")
	first.must("reload", "--force")
	secondary := newSite(t)
	secondary.write("geodns.yaml", fmt.Sprintf("listen: [%q]\nstore: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\ncatalog:\n  consume:\n    - {zone: first.cat, primaries: [%q]}\n    - {zone: second.cat, primaries: [%q]}\n",
		at, first.addr(), second.addr()))
	secondary.begin()
	from := func(provider string) func() bool {
		return func() bool {
			_, out, _ := secondary.geodns("zone", "export", "m.example")
			return strings.Contains(out, "TXT\t\""+provider+"\"")
		}
	}
	await(t, "the second provider's zone is served", from("second"))
	first.write("zones/m.example.zone", plainText("first"))
	first.must("reload")
	await(t, "the clash is reported", func() bool { return strings.Contains(secondary.log.String(), "listed in multiple catalogs") })
	secondary.restart()
	if !from("second")() {
		t.Error("the first provider took the zone, though the second one has not let it go")
	}
	second.remove("zones/m.example.zone")
	second.must("reload", "--force")
	await(t, "the first provider's zone is served", from("first"))
}
