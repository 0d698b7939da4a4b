package faultyzones

import (
	"encoding/json"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// operator performs acts on one name server, whose clients are a stranger and an office.
type operator struct {
	*harness.Fleet
	t        *testing.T
	server   *harness.Machine
	stranger *client
	office   *client
	receiver *receiver

	plan plan
	// lastCorrect is the newest plan without a mistake.
	lastCorrect plan
	inGit       zoneFiles
	// committed has the files of all commits, by their digests.
	committed map[string]*zoneFile
	acts      []string

	// These are the results of the last judgement.
	served zoneFiles
	worked map[trial]bool
	// survivals counts the trials that had to keep working, in all judgements.
	survivals int
}

func startOperator(t *testing.T) *operator {
	fleet := harness.NewFleetOf(t, target, hub, 1, "--dnssec")
	o := &operator{
		Fleet: fleet, t: t, server: fleet.Members[0],
		stranger: newClient(t, "stranger", fleet.Address(8, 1)),
		office:   newClient(t, "office", fleet.Address(9, 1)),
		plan:     newPlan(), lastCorrect: newPlan(), committed: map[string]*zoneFile{},
	}
	o.receiver = startReceiver(t, o.stranger.machine.Addr)
	o.write()
	o.Push()
	o.Install(o.server)
	o.server.Start()
	o.await(func() error {
		_, err := o.server.Run("promote")
		return err
	})
	o.AwaitPrimary()
	o.configureClients()
	o.judge(nil)
	t.Cleanup(o.explainFailure)
	return o
}

func (o *operator) await(check func() error) {
	o.t.Helper()
	must(o.t, harness.Retry(3*harness.Patience, 50*time.Millisecond, check))
}

func (o *operator) configureClients() {
	for _, zone := range topZones {
		anchor := strings.ReplaceAll(o.awaitKey(zone).ToDS(dns.SHA256).String(), "\t", " ")
		for _, c := range []*client{o.stranger, o.office} {
			c.addStub(zone, o.server.Addr)
			c.addOption("trust-anchor", anchor)
		}
	}
	for _, c := range []*client{o.stranger, o.office} {
		c.addStub(".", o.server.Addr) // instead of the real root servers
	}
	for _, d := range departments {
		if d.undelegated { // the parent proves that such a zone does not exist, so an office must exempt it
			o.office.addOption("domain-insecure", d.zone())
		}
	}
}

func (o *operator) awaitKey(zone string) (key *dns.DNSKEY) {
	o.await(func() error {
		if key, _ = findRecord[*dns.DNSKEY](o.askServer(zone, dns.TypeDNSKEY)); key == nil {
			return errors.New(zone + " has no key, want it signed")
		}
		return nil
	})
	return key
}

// askServer bypasses the resolvers.
func (o *operator) askServer(name string, qtype uint16) *dns.Msg {
	return o.office.mustExchange(newQuery(name, qtype), o.server.Addr)
}

func (o *operator) explainFailure() {
	if !o.t.Failed() {
		return
	}
	diff, _ := o.Clone.Shell("git diff --unified=0 HEAD~ HEAD")
	o.t.Logf("the last commit:\n%s", diff)
	o.t.Logf("repeat with GEODNS_TEST_ACTS='%s'", strings.Join(o.acts, " "))
}

// perform runs and judges one act. The parts that "+" joins make one commit.
func (o *operator) perform(act string) {
	o.t.Log("act: " + act)
	o.acts = append(o.acts, act)
	switch act {
	case "restart":
		o.restart()
	case "confirm":
		o.confirm()
	case "publish-ds":
		o.publishDS()
	default:
		o.commit(strings.Split(act, "+"))
	}
}

func (o *operator) commit(parts []string) {
	wasClean := o.isClean()
	o.edit(parts)
	o.write()
	foretold, isForetold := o.foretell()
	o.Push()
	if slices.Contains(parts, "stopped") {
		o.server.Stop()
		o.pull()
		o.start()
	} else {
		o.pull()
	}
	o.judge(o.listMayWait(wasClean))
	o.checkStrictPull()
	if held := o.listHeld(); isForetold && !slices.Equal(foretold, held) {
		o.t.Fatalf("geodns diff foretold holds of %v, but the server holds %v", foretold, held)
	}
}

func (o *operator) edit(parts []string) {
	number := o.plan.commit + 1
	o.plan.commit = number
	for _, part := range parts {
		switch part {
		case "stopped":
		case "revert":
			o.plan = o.lastCorrect.clone()
			o.plan.commit = number
		default:
			must(o.t, o.plan.edit(part))
		}
	}
	if !o.plan.hasMistake() {
		o.lastCorrect = o.plan.clone()
	}
}

// write makes the clone follow the plan.
func (o *operator) write() {
	o.inGit = o.plan.render(o.server.Addr)
	for _, f := range o.inGit {
		o.committed[f.digest()] = f
	}
	o.writeTree(".", o.inGit)
}

// writeTree replaces the zones and settings in a directory, which is relative to the clone.
func (o *operator) writeTree(dir string, files zoneFiles) {
	o.Clone.Remove(dir + "/zones")
	for zone, f := range files {
		o.Clone.Write(dir+"/zones/"+zone+".zone", f.text())
	}
	zones := files.settings(o.office.machine.Addr + ", " + o.server.Addr)
	o.Clone.Write(dir+"/geodns.yaml", harness.WithSettings(o.Clone.Read("geodns.yaml"), zones))
}

// foretell returns the zones that geodns diff expects to be held. It may refuse a commit with a syntax error.
func (o *operator) foretell() (zones []string, ok bool) {
	const accepted = "../accepted" // while zones are held, no commit has the accepted versions
	o.writeTree(accepted, o.served)
	out, err := o.Clone.Command(o.Clone.Binary, "diff", "--no-secrets", "-o", "json", accepted, ".").Output()
	exit, _ := errors.AsType[*exec.ExitError](err)
	if exit == nil {
		o.t.Fatalf("geodns diff printed %q (error: %v), want the exit code 1 for a change", out, err)
	}
	if exit.ExitCode() == 2 && len(o.plan.typos) > 0 {
		return nil, false
	}
	var diff struct{ Holds []struct{ Zone string } }
	if exit.ExitCode() != 1 || json.Unmarshal(out, &diff) != nil {
		o.t.Fatalf("geodns diff printed %q and %q (error: %v), want JSON and the exit code 1", out, exit.Stderr, err)
	}
	for _, hold := range diff.Holds {
		zones = append(zones, strings.TrimSuffix(hold.Zone, "."))
	}
	slices.Sort(zones)
	return slices.Compact(zones), true
}

// pull must succeed for a correct commit, even if a removal waits. A running server must fail it for a syntax error.
func (o *operator) pull() {
	out, err := o.server.RunWithConfig("pull")
	isRunning := o.server.Group != 0
	if err != nil && (!isRunning || !o.plan.hasMistake()) {
		o.t.Errorf("the pull failed, want it to succeed: %v", err)
	}
	if err == nil && isRunning && len(o.plan.typos) > 0 {
		o.t.Errorf("the pull printed %q and succeeded, want it to fail for the syntax error", out)
	}
}

func (o *operator) checkStrictPull() {
	out, err := o.server.RunWithConfig("pull", "--strict")
	if held := o.listHeld(); (err != nil) != (len(held) > 0) {
		o.t.Fatalf("geodns pull --strict printed %q (error: %v), want it to fail exactly if zones are held: %v", out, err, held)
	}
}

// start returns when the server has judged its files.
func (o *operator) start() {
	o.server.Start()
	o.AwaitPrimary()
	o.await(func() error { return o.compareStatus(o.readServed()) })
}

func (o *operator) restart() {
	before := o.served
	o.server.Stop()
	o.start()
	o.judge(o.listHeld())
	if changed := before.listDifferences(o.served); changed != nil {
		o.t.Fatalf("the restart changed the served versions of %v, want no change", changed)
	}
}

// confirm accepts all removals. One of several is refused if its parent also waits for another, and no client may lose meanwhile.
func (o *operator) confirm() {
	removals := o.listRemovals()
	for _, d := range removals {
		out, err := o.server.Run("zone", "reload", d.zone(), "--force")
		waitsForAnother := len(removals) > 1 && strings.Contains(out, "the change of "+d.parent+". that replaces the subzone")
		if err != nil && !waitsForAnother {
			o.t.Fatalf("the confirmation failed, want it to succeed: %v", err)
		}
		o.judge(listAllZones())
	}
	if len(o.listRemovals()) > 0 {
		o.server.MustRun("reload", "--force")
	}
	o.judge(nil)
}

// publishDS skips the hours for which a new subzone is signed but insecure. The server then adds its DS to the parent.
func (o *operator) publishDS() {
	for _, d := range o.listSignedSubzones() {
		o.awaitKey(d.zone())
		o.server.MustRun("dnssec", "ds", d.zone(), "--force")
		o.await(func() error {
			o.office.restart()
			if !o.office.validates("db." + d.zone()) {
				return errors.New(d.zone() + " is not validated, want its DS in the parent")
			}
			return nil
		})
	}
	o.judge(nil)
}
