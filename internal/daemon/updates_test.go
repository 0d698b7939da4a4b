package daemon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
)

// wildcardStage starts a server that consumes catalogs and grants all updates through a wildcard.
func wildcardStage(t *testing.T) (*stage, *instance) {
	t.Parallel()
	x := newStage(t, startInProcess)
	t.Cleanup(func() {
		if x.close(); x.problem != "" {
			t.Errorf("an act failed: %s", x.problem)
		}
	})
	x.wildcard, x.follow = true, true
	x.configure()
	path := filepath.Join(x.dir, "geodns.yaml")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	x.write(path, strings.Replace(string(text), "{key: acts.}", "{key: acts., steering: true}", 1))
	if x.start(); x.problem != "" {
		t.FailNow()
	}
	x.followed()
	return x, x.server.(*inProcess).d
}

func (x *stage) mustUpdate(record string, add bool) {
	if !x.sendUpdate("seeded.test.", parsed(record+"\n", "seeded.test.")[0], add) {
		x.t.Fatalf("the update of %s was refused", record)
	}
}

// awaitState waits until transfers of a zone contain text, or until they no longer do.
func (x *stage) awaitState(zone, text string, want bool) {
	x.await("secondaries learn about "+text, func() bool { return strings.Contains(wholeOf(x.transfer(zone)), text) == want })
}

func (x *stage) mustDrain(name string) {
	if _, err := x.control().Drain(x.ctx, control.DrainRequest{Name: name, Force: true}); err != nil {
		x.t.Fatal(err)
	}
}

// Regression: secondaries returned a drained address if an update had added it to the zone.
func TestUpdateAddsDrainedAddress(t *testing.T) {
	x, _ := wildcardStage(t)
	x.mustDrain("127.1.0.2")
	x.awaitState("seeded.test.", "._state.", true)
	for _, add := range []bool{false, true, false} {
		x.mustUpdate("www 60 A 127.1.0.2", add)
		x.awaitState("seeded.test.", "._state.", add)
	}
}

// Regression: when an update restored a failover, its remembered decision was not published.
func TestUpdateRestoresDecision(t *testing.T) {
	x, _ := wildcardStage(t)
	const policy = `db._steer 60 TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=none"`
	x.mustUpdate(policy, true)
	if _, err := x.control().Failback(x.ctx, control.FailbackRequest{Name: "db.seeded.test.", To: "nyc"}); err != nil {
		t.Fatal(err)
	}
	x.awaitState("seeded.test.", "active=nyc", true)
	for _, add := range []bool{false, true} {
		x.mustUpdate(policy, add)
		x.awaitState("seeded.test.", "active=nyc", add)
	}
}

// Regression: a former catalog member is served until a running reload ends, which may be waiting
// for git. Meanwhile it accepted updates that were then lost, and no drain reached the secondaries.
func TestMemberLeavesDuringReload(t *testing.T) {
	x, d := wildcardStage(t)
	const member = "m0.test."
	if !x.primary.lists(member) {
		x.changeCatalog(nil, 0)
	}
	d.files.Lock()
	defer d.files.Unlock()
	x.primary.relist(member)
	_ = x.control().Retransfer(x.ctx, x.primary.catalog, false)
	x.await("the member leaves", func() bool {
		return d.secondary.Follow(nil) == nil && !d.Settings.Secondary(zonefile.Apex(member))
	})
	if x.sendUpdate(member, hostRecord(member, "new", 1), true) {
		t.Error("the former member accepted an update")
	}
	if !d.Settings.IsUnwanted(zonefile.Apex(member)) {
		t.Error("the former member is not marked")
	}
	before := wholeOf(x.transfer(member))
	x.mustDrain("lon")
	x.awaitState("plain.test.", "lon._state.", true)
	if x.server.settle(); wholeOf(x.transfer(member)) != before {
		t.Error("the former member was edited like a local zone")
	}
}
