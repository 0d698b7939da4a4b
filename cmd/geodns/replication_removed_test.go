package main

import (
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/control"
	"geodns/internal/zonestore"
	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// withOthers starts a server with extra zones so that the shrink limit is not reached.
func withOthers(t *testing.T, more string, files ...[2]string) *site {
	for _, n := range []string{"b", "c", "d"} {
		files = append(files, [2]string{"zones/" + n + ".example.zone", harness.ZoneText(1, 4)})
	}
	return startSiteWith(t, withStore+more, files...)
}

// Regression: a zone kept working when its with= zone was removed, but returned SERVFAIL after the
// next restart.
func TestZoneOfWithRemoved(t *testing.T) {
	s := withOthers(t, "",
		[2]string{"zones/infra.example.zone", harness.ZoneText(1, 4) + "lon._site 60 TXT \"v=site1; net=192.0.2.0/24\"\n"},
		[2]string{"zones/db.example.zone", harness.ZoneText(1, 4) + "db 60 A 192.0.2.1\ndb._steer 60 TXT \"v=steer2; policy=failover; order=lon; with=infra.example.; check=none\"\n"})
	s.remove("zones/infra.example.zone")
	s.geodns("reload")
	if z := s.zone("db.example"); z.Serial != 1 {
		t.Fatalf("before the restart: %+v", z)
	}
	s.restart()
	if z := s.zone("db.example"); z.Serial != 1 || z.State == control.StateBroken {
		t.Errorf("after a restart db.example is %s, serial %d", z.State, z.Serial)
	}
}

// Regression: a zone with a custom file name returned REFUSED after a restart if the file was
// broken.
func TestBrokenFileOfAnotherName(t *testing.T) {
	text := "other.example. 60 SOA ns1.other.example. h.other.example. 10 60 60 60 60\nother.example. 60 NS ns1.other.example.\nns1.other.example. 60 A 192.0.2.1\n"
	s := withOthers(t, "", [2]string{"zones/cluster.zone", text})
	s.write("zones/cluster.zone", strings.Replace(text, "SOA", "SOAX", 1))
	s.geodns("reload")
	if z := s.zone("other.example"); z.State != control.StateKept {
		t.Fatalf("before the restart: %+v", z)
	}
	s.restart()
	if code, out, errs := s.geodns("zone", "export", "other.example"); code != cli.ExitOK || strings.Contains(s.log.String(), "zone removed") {
		t.Errorf("after a restart, other.example cannot be exported, or a zone was removed: %s%s\n%s", out, errs, s.log)
	}
}

// Regression: a zone that was removed and later added as a secondary lost its stored copy 30 days
// after the removal.
func TestCopyOfRemovedZone(t *testing.T) {
	primary := startSiteWith(t, withStore, [2]string{"zones/x.example.zone", harness.ZoneText(100, 4)})
	s := withOthers(t, "", [2]string{"zones/x.example.zone", harness.ZoneText(1, 4)})
	s.remove("zones/x.example.zone")
	s.geodns("reload")
	config, err := os.ReadFile(s.config)
	if err != nil {
		t.Fatal(err)
	}
	s.write("geodns.yaml", string(config)+fmt.Sprintf("secondary: [{zone: x.example, primaries: [%q]}]\n", primary.addr()))
	s.geodns("reload")
	s.awaitSerial("x.example", 100)
	if list := s.status().Removed; len(list) > 0 {
		t.Errorf("a zone that is served counts as removed: %v", list)
	}
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(s.dir, "geodns.db")
	store, err := zonestore.Open(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.LoadZone("\x01x\x07example\x00"); err != nil {
		t.Fatal(err)
	}
	states, _ := store.Entries()
	for _, st := range states { // 31 days pass
		st.From = st.From.Add(-31 * 24 * time.Hour)
		if err := store.ReplaceEntries([]zonestore.Entry{st}, nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if err := primary.end(); err != nil {
		t.Fatal(err)
	}
	s.restart()
	s.restart() // while the primary is down
	if z := s.zone("x.example"); z.Serial != 100 {
		t.Errorf("the copy is lost: %+v", z)
	}
}

// Regression: zones dropped from the configuration while the secondary was down stayed in its store
// forever. They count as removed once that is confirmed.
func TestCopiesOfFormerZones(t *testing.T) {
	primary := startSiteWith(t, withStore, [2]string{"zones/x.example.zone", harness.ZoneText(100, 4)})
	s := withOthers(t, fmt.Sprintf("secondary: [{zone: x.example, primaries: [%q]}]\n", primary.addr()))
	s.awaitSerial("x.example", 100)
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
	config, err := os.ReadFile(s.config)
	if err != nil {
		t.Fatal(err)
	}
	text, _, _ := strings.Cut(string(config), "secondary:")
	s.write("geodns.yaml", text)
	s.restart()
	if list := s.status().Removed; len(list) != 0 {
		t.Errorf("removed zones before the confirmation: %v, want none", list)
	}
	s.must("reload", "--force")
	s.restart()
	if list := s.status().Removed; len(list) != 1 || list[0].Name != "x.example." {
		t.Errorf("removed zones after a restart: %v, want x.example.", list)
	}
}

// Regression: a file rejected for losing most of its records was accepted at the next restart.
func TestShrunkFileAfterRestart(t *testing.T) {
	s := withOthers(t, "", [2]string{"zones/x.example.zone", harness.ZoneText(1, 40)})
	s.write("zones/x.example.zone", harness.ZoneText(1, 5))
	s.geodns("reload")
	s.restart()
	if z := s.zone("x.example"); z.Serial != 1 || z.State != control.StateKept {
		t.Errorf("after a restart, the zone is %+v; want serial 1 kept", z)
	}
}

// Regression: a file that broke while the server was down took its zone offline, because the store
// held no content for file-only zones.
func TestFileBrokenWhileDown(t *testing.T) {
	s := withOthers(t, "", [2]string{"zones/x.example.zone", harness.ZoneText(1, 4)})
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
	s.write("zones/x.example.zone", harness.ZoneText(2, 4)+"x 60 A 1.2.3\n")
	for range 2 {
		s.restart()
		if z := s.zone("x.example"); z.Serial != 1 || z.State != control.StateKept {
			t.Errorf("after a restart, the zone is %+v; want serial 1 kept", z)
		}
	}
	s.write("zones/x.example.zone", harness.ZoneText(2, 5))
	s.geodns("reload")
	if z := s.zone("x.example"); z.Serial != 2 || z.State != control.StateServing {
		t.Errorf("with the corrected file, the zone is %+v; want serial 2 served", z)
	}
}

// Regression: a zone returned SERVFAIL after a restart if its with= zone had a broken file, even
// though that zone was served from the store.
func TestZoneOfWithBroken(t *testing.T) {
	infra := harness.ZoneText(1, 4) + "lon._site 60 TXT \"v=site1; net=192.0.2.0/24\"\n"
	s := withOthers(t, "", [2]string{"zones/infra.example.zone", infra},
		[2]string{"zones/db.example.zone", harness.ZoneText(1, 4) + "db 60 A 192.0.2.1\ndb._steer 60 TXT \"v=steer2; policy=failover; order=lon; with=infra.example.; check=none\"\n"})
	s.write("zones/infra.example.zone", infra+"x 60 A 1.2.3\n")
	s.geodns("reload")
	s.restart()
	for _, name := range []string{"infra.example", "db.example"} {
		if z := s.zone(name); z.Serial != 1 {
			t.Errorf("after a restart %s is %s, serial %d", name, z.State, z.Serial)
		}
	}
}

// Regression: if a zone file with a custom name was broken at startup, the primary dropped the zone
// from its catalog and the secondaries deleted their copies.
func TestBrokenFileLeavesCatalog(t *testing.T) {
	text := "other.example. 60 SOA ns1.example.net. h.example.net. 10 60 60 60 60\nother.example. 60 NS ns1.example.net.\n"
	primary, secondary := catalogued(t)
	primary.write("zones/cluster.zone", text)
	primary.geodns("reload")
	await(t, "the secondary has the zone", func() bool { return strings.Contains(secondary.copied(), "other") })
	primary.write("zones/cluster.zone", strings.Replace(text, "SOA", "SOAX", 1))
	primary.geodns("reload")
	primary.restart()
	// A catalog that lists a later zone was made after the restart.
	primary.write("zones/later.example.zone", strings.ReplaceAll(text, "other.", "later."))
	primary.geodns("reload")
	await(t, "the secondary has the later zone", func() bool { return strings.Contains(secondary.copied(), "later") })
	if text := secondary.copied(); !strings.Contains(text, "other") {
		t.Fatalf("the secondary has only %s left", text)
	}
}

// Regression: a removed zone with a slash in its name (RFC 2317) could not be restored.
func TestRestoreSlash(t *testing.T) {
	s := withOthers(t, "", [2]string{"zones/reverse.zone", "$ORIGIN 0/25.2.0.192.in-addr.arpa.\n" + harness.ZoneText(1, 5)})
	s.remove("zones/reverse.zone")
	s.geodns("reload", "--force")
	s.must("zone", "restore", "0/25.2.0.192.in-addr.arpa")
}

// Regression: restore ignored the configured file name, and the original file was rejected when it
// came back.
func TestRestoreNamed(t *testing.T) {
	s := withOthers(t, "zone: {db.example: {file: db.named}}\n", [2]string{"zones/db.named", harness.ZoneText(1, 5)})
	s.remove("zones/db.named")
	s.geodns("reload")
	s.must("zone", "restore", "db.example")
	if _, err := os.Stat(filepath.Join(s.dir, "zones/db.named")); err != nil {
		t.Error(err)
	}
	s.must("reload") // the held removal has ended
}

// Regression: a zone that needed a site missing from its with= zone stayed broken after the site
// was added.
func TestZoneOfWithMended(t *testing.T) {
	infra := harness.ZoneText(1, 4) + "lon._site 60 TXT \"v=site1; net=192.0.2.0/24\"\n"
	db := harness.ZoneText(1, 4) + "db 60 A 192.0.2.1\ndb._steer 60 TXT \"v=steer2; policy=failover; order=lon; with=infra.example.; check=none\"\n"
	s := withOthers(t, "risky-changes: warn\n", [2]string{"zones/infra.example.zone", infra}, [2]string{"zones/db.example.zone", db})
	s.write("zones/infra.example.zone", strings.Replace(infra, "lon", "london", 1))
	s.geodns("reload")
	s.write("zones/db.example.zone", db+"new 60 A 192.0.2.2\n")
	s.geodns("reload")
	if z := s.zone("db.example"); z.State != control.StateKept {
		t.Fatalf("after the reload, db.example is %s; want kept", z.State)
	}
	s.write("zones/infra.example.zone", infra)
	s.geodns("reload")
	await(t, "the zone that uses it is read again", func() bool { return s.zone("db.example").State == control.StateServing })
}

// Regression: when the with= zone dropped a site, the old steering stayed in use until a restart,
// after which the zone was not served.
func TestZoneOfWithChanged(t *testing.T) {
	infra := harness.ZoneText(1, 4) + "lon._site 60 TXT \"v=site1; net=192.0.2.0/24\"\n"
	s := withOthers(t, "", [2]string{"zones/infra.example.zone", infra},
		[2]string{"zones/db.example.zone", harness.ZoneText(1, 4) + "db 60 A 192.0.2.1\ndb._steer 60 TXT \"v=steer2; policy=failover; order=lon; with=infra.example.; check=none\"\n"})
	s.write("zones/infra.example.zone", strings.Replace(infra, "lon", "london", 1))
	t.Log(s.geodns("reload"))
	if z := s.zone("db.example"); z.Serial != 1 {
		t.Fatalf("before the restart: %+v", z)
	}
	s.restart()
	if z := s.zone("db.example"); z.Serial != 1 {
		t.Errorf("after a restart db.example is %s, serial %d", z.State, z.Serial)
	}
}

const takesFromInfra = "db 60 A 192.0.2.1\ndb._steer 60 TXT \"v=steer2; policy=failover; order=lon; with=infra.example.; check=none\"\n"

// Regression: a zone whose with= zone was broken at startup still returned SERVFAIL after the fix.
func TestZoneOfWithComes(t *testing.T) {
	infra := harness.ZoneText(1, 4) + "lon._site 60 TXT \"v=site1; net=192.0.2.0/24\"\n"
	s := withOthers(t, "", [2]string{"zones/infra.example.zone", infra + "x 60 A 1.2.3\n"}, [2]string{"zones/db.example.zone", harness.ZoneText(1, 4) + takesFromInfra})
	s.geodns("reload")
	s.write("zones/infra.example.zone", infra)
	s.geodns("reload")
	s.awaitSerial("infra.example", 1)
	s.awaitSerial("db.example", 1)
}

// A zone recovers when its with= zone is transferred after the files have been loaded.
func TestCopyOfWithComes(t *testing.T) {
	primary := startSiteWith(t, withStore, [2]string{"zones/infra.example.zone", harness.ZoneText(1, 4) + "lon._site 60 TXT \"v=site1; net=192.0.2.0/24\"\n"})
	s := withOthers(t, fmt.Sprintf("secondary: [{zone: infra.example, primaries: [%q]}]\n", primary.addr()), [2]string{"zones/db.example.zone", harness.ZoneText(1, 4) + takesFromInfra})
	s.awaitSerial("infra.example", 1)
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
	s.remove("geodns.db", "geodns.db.serials") // a new server, whose files were written a while ago
	s.restart()
	s.awaitSerial("infra.example", 1)
	s.awaitSerial("db.example", 1)
}

// Regression: a zone kept returning SERVFAIL if its with= zone was transferred while startup was
// waiting for the first probe results.
func TestCopyOfWithComesEarly(t *testing.T) {
	primary := startSiteWith(t, withStore, [2]string{"zones/infra.example.zone", harness.ZoneText(1, 4) + "lon._site 60 TXT \"v=site1; net=192.0.2.0/24\"\n"})
	// A name server accepts connections but never answers HTTP.
	slow := fmt.Sprintf("a 60 A 127.0.0.1\na._steer 60 TXT \"v=steer2; check=web\"\nweb._check 60 TXT \"v=check2; type=http; port=%s; every=2s; timeout=2s\"\n", primary.addr()[strings.LastIndexByte(primary.addr(), ':')+1:])
	s := withOthers(t, fmt.Sprintf("probe-allow: [127.0.0.1]\nsecondary: [{zone: infra.example, primaries: [%q]}]\n", primary.addr()),
		[2]string{"zones/slow.example.zone", harness.ZoneText(1, 4) + slow}, [2]string{"zones/db.example.zone", harness.ZoneText(1, 4) + takesFromInfra})
	s.awaitSerial("infra.example", 1)
	s.awaitSerial("db.example", 1)
}

// Regression: a removed zone whose file came back broken was served but still listed as removed.
func TestRemovedZoneBackBroken(t *testing.T) {
	s := withOthers(t, "", [2]string{"zones/x.example.zone", harness.ZoneText(1, 4)})
	s.remove("zones/x.example.zone")
	s.geodns("reload")
	s.write("zones/x.example.zone", harness.ZoneText(1, 4)+"x 60 A 1.2.3\n")
	s.geodns("reload")
	if z := s.zone("x.example"); z.Serial != 1 {
		t.Fatalf("after the reload, x.example is %+v; want serial 1", z)
	}
	if list := s.status().Removed; len(list) > 0 {
		t.Errorf("a zone that is served counts as removed: %v", list)
	}
}

// Regression: a file that replaced a catalog member was still published as a secondary zone, so
// drains did not reach its own secondaries.
func TestFileTakesOverMember(t *testing.T) {
	needs.Programs(t, "dig")
	steered := func(serial int) string {
		return fmt.Sprintf("$TTL 60\n@ SOA ns1.example.net. hostmaster %d 3600 600 604800 60\n@ NS ns1.example.net.\nwww A 192.0.2.1\nwww A 198.51.100.1\n"+
			"www._steer TXT \"v=steer2; check=none\"\nlon._site TXT \"v=site1; net=192.0.2.0/24\"\nnyc._site TXT \"v=site1; net=198.51.100.0/24\"\n", serial)
	}
	at := harness.FreePort(t)
	primary := startSiteWith(t, fmt.Sprintf("store: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1], notify: [%q]}\ncatalog: {produce: cat.example}\n%s", at, unwatched),
		[2]string{"zones/b.example.zone", steered(1)})
	s := newSite(t)
	s.write("geodns.yaml", fmt.Sprintf("listen: [%q]\nstore: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1]}\ncatalog: {consume: [{zone: cat.example, primaries: [%q]}]}\n", at, primary.addr()))
	s.begin()
	await(t, "all members are copied", func() bool { return strings.Contains(s.copied(), "b") })
	s.must("drain", "lon", "--for", "2h")
	s.write("zones/b.example.zone", steered(10)+"new A 192.0.2.9\n")
	s.must("reload")
	commanded := func() bool {
		out, _ := exec.Command("dig", "@"+at.Addr().String(), "-p", fmt.Sprint(at.Port()), "b.example", "AXFR", "+ednsopt=65300", "+noall", "+answer").CombinedOutput()
		return strings.Contains(string(out), "lon._state.b.example.")
	}
	await(t, "its secondaries get the drain", commanded)
}
