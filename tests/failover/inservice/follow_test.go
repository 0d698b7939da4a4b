package inservice

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// A hidden primary's secondaries follow health, drains and switches, in a signed and an unsigned zone.
func TestSecondariesFollow(t *testing.T) {
	t.Parallel()
	e := newEstate(t, 1, quickCheck)
	e.launch(harness.BIND, harness.NSD, harness.Knot)
	primary := e.Members[0]
	e.awaitAll("imap.", e.lon)
	e.awaitAll("canary.", e.lon)

	e.switchMailboxes(primary, "nyc")
	e.awaitAll("imap.", e.nyc)
	primary.MustRun("failback", "imap."+signed, "--to", "lon")
	e.await(func() error { return primary.Expect("box."+subzone, e.lon) })
	e.switchMailboxes(primary, "nyc")

	primary.MustRun("drain", "nyc", "--force")
	e.awaitAll("", e.lon)
	requireText(t, "explain", primary.MustRun("explain", signed), e.nyc+" is left out of those: it is drained")
	primary.MustRun("undrain", "nyc")
	e.awaitAll("", e.lon, e.nyc)

	// The spare is not published yet, but it keeps the drain from taking the last node.
	primary.MustRun("drain", "lon")
	e.awaitAll("canary.", e.spare)
	primary.MustRun("undrain", "lon")
	e.awaitAll("canary.", e.lon)

	e.stop(e.lon)
	e.awaitAll("", e.nyc)
	e.awaitAll("app.", e.nyc)
	e.awaitAll("canary.", e.spare)
	requireText(t, "explain", primary.MustRun("explain", signed), e.lon+" is left out of those: it is down (", "refused")

	e.stop(e.nyc)
	for _, zone := range e.domains { // which of the dead nodes depends on how long ago each has stopped
		e.await(func() error { return expectAny(primary, zone) })
	}
	e.start(e.lon)
	e.awaitAll("", e.lon)
}

func expectAny(m *harness.Machine, name string) error {
	got, err := lookUp(m, name)
	if err == nil && got == nil {
		err = fmt.Errorf("%s gives no address for %s, want some", m, name)
	}
	return err
}

// Neither an edit nor a start publishes a dead node or a standby, not even in one version.
func TestNoVersionHasDeadAddress(t *testing.T) {
	t.Parallel()
	// A new node counts as live if its first probe has no result within the timeout, so that must outlast a stall.
	e := newEstate(t, 1, "type=tcp; port=80; every=3s; timeout=3s; fall=1; rise=1; flaky=report")
	e.Clone.Set("risky-changes: warn")
	e.launch()
	primary := e.Members[0]
	e.switchMailboxes(primary, "nyc")
	e.stop(e.lon)
	e.awaitAll("", e.nyc)
	e.awaitAll("imap.", e.nyc)
	forbid := e.watchVersions(primary, e.domains...)

	unstarted, renumbered, lon2 := e.addNode(12, 3), e.addNode(12, 4), e.addNode(11, 2)
	e.start(renumbered, lon2)
	e.editTargets("www A "+e.nyc, "www A "+e.nyc+"\nwww A "+unstarted)
	e.editTargets("box A "+e.lon+"\nbox A "+e.nyc, "box A "+lon2+"\nbox A "+renumbered)
	e.commit()
	e.awaitAll("imap.", renumbered)

	e.editTargets("www A "+e.nyc, "www A "+renumbered)
	e.editTargets("check=web\"\nbox A", "check=web; answers=3\"\nbox A")
	e.commit()
	e.awaitAll("", renumbered)

	primary.Kill()
	primary.Start()
	e.awaitAll("", renumbered)
	forbidSinceStop := e.watchVersions(primary, e.domains...)
	primary.Stop()
	e.Clone.Append(fileOf(signed), "new ALIAS www.lb")
	e.Clone.Append(fileOf(unsigned), "new ALIAS www")
	e.Copy(primary)
	primary.Start()
	e.awaitAll("", renumbered)
	forbidSinceStop("new.", e.lon)
	forbid("", e.lon, unstarted)
	forbid("imap.", e.lon, lon2)
}

// Adding or removing the setting moves no mailboxes, by a reload or a restart.
func TestSettingMovesNoMailboxes(t *testing.T) {
	t.Parallel()
	e := newEstate(t, 1, quickCheck)
	e.launch()
	primary := e.Members[0]
	setAlias := func(from, to string, apply func()) {
		primary.Replace("geodns.yaml", `"*": {alias: `+from, `"*": {alias: `+to)
		apply()
	}
	reload := func() { primary.MustRun("reload") }
	awaitPlain := func(count int) {
		harness.Await(t, fmt.Sprint("imap has ", count, " plain records"), func() bool {
			return len(e.readVersion(primary, signed, e.listSerials(primary, signed)[0], "imap."+signed+".")) == count
		})
	}
	for _, step := range []struct {
		site, node string
		apply      func()
	}{{"nyc", e.nyc, reload}, {"lon", e.lon, primary.Restart}, {"nyc", e.nyc, primary.Restart}} {
		e.switchMailboxes(primary, step.site)
		e.awaitAll("imap.", step.node)
		setAlias("in-service", "inherit", step.apply)
		awaitPlain(2)
		e.awaitAll("imap.", step.node)
		setAlias("inherit", "in-service", step.apply)
		awaitPlain(1)
		e.awaitAll("imap.", step.node)
	}
}

// The ALIAS gets what the clients of its target get, whatever the policy.
func TestKindsOfTarget(t *testing.T) {
	t.Parallel()
	const sorry, six = "192.0.2.99", "2001:db8::10"
	e := newEstate(t, 1, quickCheck)
	for label, policy := range map[string]string{
		"four": "type=A", "host": "empty=door", "addr": "empty=" + sorry, "none": "empty=none", "*.apps": "policy=all",
		"floor": "floor=2", "near": "policy=nearest; pick=weighted; weight=0@" + e.lon + "; weight=0@" + e.spare,
	} {
		owner := strings.Replace(label, "*.apps", "wild", 1)
		for zone, suffix := range map[string]string{signed: ".lb", unsigned: ""} {
			e.Clone.Append(fileOf(zone), fmt.Sprintf("to-%s 3600 ALIAS %s%s", owner, strings.Replace(label, "*", "x", 1), suffix))
		}
		e.editTargets("www A", fmt.Sprintf("%s A %s\n%[1]s A %[3]s\n%[1]s A %[4]s\n%[1]s._steer TXT \"v=steer2; %[5]s; check=web\"\nwww A",
			label, e.lon, e.nyc, e.spare, policy))
	}
	e.editTargets("www A", "four AAAA "+six+"\ndoor CNAME sorry\nsorry A "+sorry+"\nwww A")
	e.editTargets(`.11.0/24"`, `.11.0/24; at=51.51,-0.13"`)
	e.editTargets(`.12.0/24"`, `.12.0/24; at=40.71,-74.01"`)
	e.Clone.Set("risky-changes: warn", fmt.Sprintf("probe-allow: [%s/16]", e.Address(0, 0)))
	e.launch(harness.Knot)
	e.awaitOn(e.outside, "to-floor.", e.nyc, e.spare)
	e.awaitOn(e.outside, "to-near.", e.lon, e.nyc)

	e.stop(e.nyc)
	for _, label := range []string{"to-four.", "to-host.", "to-none.", "to-wild.", "to-near.", "to-floor."} {
		e.awaitOn(e.outside, label, e.lon, e.spare)
	}
	for _, zone := range e.domains {
		if got, err := ask(e.outside[0], "to-four."+zone, dns.TypeAAAA); err != nil || !strings.Contains(fmt.Sprint(got), six) {
			t.Errorf("the unsteered family of to-four.%s is %v (error %v), want %s", zone, got, err, six)
		}
	}

	e.stop(e.lon, e.spare)
	e.awaitOn(e.Members, "to-host.", sorry)
	e.awaitOn(e.Members, "to-addr.", sorry)
	e.awaitOn(e.Members, "to-none.")
	for _, label := range []string{"to-host.", "to-addr.", "to-none."} {
		e.awaitOn(e.outside, label, e.lon, e.nyc, e.spare)
	}
	e.Members[0].Restart()
	e.awaitOn(e.Members, "to-host.", sorry)
	e.start(e.lon)
	e.awaitAll("to-host.", e.lon)
}
