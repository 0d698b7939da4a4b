// Package reboots follows the manual's procedures, with reboots of the primary between their steps. A reboot must
// change nothing that the operator sees, each procedure must reach its usual end, and resolvers must accept every answer.
package reboots

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil { // see skipWait
		panic(err)
	}
	os.Exit(harness.Main(m, &target))
}

// layout is a set of members, and the way in which their primary is rebooted.
type layout string

const (
	guideFleet   layout = "fleet"         // the role moves by itself
	pair         layout = "pair"          // the role stays
	promotedPair layout = "promoted-pair" // the operator moves the role first
	mixedFleet   layout = "mixed"         // ns2 runs the previous release, and is the primary during each reboot
)

func TestRebootAfterEveryStep(t *testing.T) {
	t.Parallel()
	for _, l := range []layout{guideFleet, pair} {
		for _, p := range procedures() {
			t.Run(string(l)+"-"+p.name, func(t *testing.T) {
				suite.Extra.Only(t) // TestOneReboot stays
				t.Parallel()
				startCompany(t, l, "").follow(p, func(int) bool { return true })
			})
		}
	}
}

// A second reboot can bring the role back, and so hide what the first one has left behind.
func TestOneReboot(t *testing.T) {
	t.Parallel()
	random := suite.Rand(t, 0)
	l, p, after, crashes := guideFleet, moveWithKeys(), 0, false
	if suite.Random.Chosen() {
		l = []layout{guideFleet, guideFleet, pair, promotedPair}[random.IntN(4)]
		p = procedures()[random.IntN(len(procedures()))]
		after = random.IntN(len(p.steps) - 1)
		crashes = random.IntN(2) == 0
	}
	t.Logf("%s on the %s; the primary crashes: %t", p.name, l, crashes)
	c := startCompany(t, l, "")
	c.crashes = crashes
	c.follow(p, func(step int) bool { return step == after })
}

func TestRebootsBesidePreviousRelease(t *testing.T) {
	t.Parallel()
	previous := suite.Previous(t)
	for _, p := range []procedure{turnOn(), turnOff(), replaceKey(), moveWithKeys(), moveWithoutKeys()} {
		t.Run(p.name, func(t *testing.T) {
			suite.Extra.Case(t, previous != "") // TestOneReboot stays
			t.Parallel()
			startCompany(t, mixedFleet, previous).follow(p, func(int) bool { return true })
		})
	}
}

// Regression: a successor that had not pulled "dnssec: off" yet turned DNSSEC on again.
func TestOutdatedSuccessorKeepsLeaving(t *testing.T) {
	t.Parallel()
	c := startCompany(t, promotedPair, "")
	serveSecure(c)
	c.setSigning("off")
	c.Push()
	c.runTimer(c.Members[0])
	c.run("dnssec", "off", domain)
	c.await(func() error {
		_, err := c.Members[1].Shell("grep -q leaving state/keys/K" + domain + ".+*.json")
		return err
	})
	c.promote(c.Members[1], "--force")
	c.awaitState("leaving") // reading the state runs a round of checks first

	// The commit is withdrawn, so the successor's pull finds nothing new.
	c.Clone.MustShell("git push -qf origin HEAD~:main")
	c.runTimer(c.Members[1])
	c.passTimeUntil("secure")
}

// Regression: the same happened if the successor had the zone's last version, but not the state of its keys.
// The primary may crash before it sends that state.
func TestSuccessorWithoutStateKeepsLeaving(t *testing.T) {
	t.Parallel()
	c := startCompany(t, promotedPair, suite.Previous(t))
	former, successor := c.Members[0], c.Members[1]
	serveSecure(c)
	c.setSigning("off")
	c.Push()
	c.runTimer(former)
	c.run("dnssec", "off", domain)
	requestsRemoval := func() error {
		if got := lookUp(successor, dns.TypeCDS); len(got) != 1 || got[0].(*dns.CDS).Algorithm != 0 {
			return fmt.Errorf("the successor has the CDS records %v, want the request to remove the DS", got)
		}
		return nil
	}
	c.await(requestsRemoval)
	former.Kill()
	successor.Stop()
	successor.MustShell("rm -f state/keys/K" + domain + ".+*.json")
	successor.InstallBinary(target.Binary)
	successor.Start()
	for _, act := range []func(){
		func() { c.promote(successor, "--force") },
		func() { former.Start() },
		successor.Restart,
		func() { c.runTimer(successor) },
	} {
		act()
		if err := errors.Join(c.readSigning().checkState("leaving"), requestsRemoval()); err != nil {
			t.Fatal(err)
		}
	}
	c.judge()
	c.setSigning("on")
	c.apply()
	c.passTimeUntil("secure")
}
