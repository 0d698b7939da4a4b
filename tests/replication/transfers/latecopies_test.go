package transfers

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// restoreSnapshot leaves no trace in the times of the store's file.
const restoreSnapshot = "rm -r store; cp -r backup store"

// askWithoutKey ends a script. The secondaries then refuse the primary's transfers.
const askWithoutKey = `; sed -i '/notify:/s/, key: [^}]*//g' geodns.yaml`

// restoreUnheard restores the primary while the secondaries, which have the only copies of an update, are away.
// Another update then takes the same serial.
func restoreUnheard(t *testing.T, script string, meanwhile func(*history)) *history {
	h := newHistory(t)
	h.whileStopped(backUp)
	h.update()
	h.awaitCopies(dynamicZone)
	h.signalSecondaries(syscall.SIGSTOP)
	h.whileStopped(script)
	h.update()
	meanwhile(h)
	h.signalSecondaries(syscall.SIGCONT)
	return h
}

func (h *history) restart() { h.whileStopped(":") }

func (h *history) signalSecondaries(signal syscall.Signal) {
	for _, s := range h.secondaries {
		s.Signal(signal)
	}
}

func (h *history) crash() {
	h.main.Kill()
	h.main.boot()
}

func (h *history) expectNoProblem(zone string) {
	h.t.Helper()
	for _, p := range h.status().Problems {
		if p.Zone == zone && slices.Contains([]problem.Code{problem.ZoneDiverged, problem.SecondaryDiffers, problem.SecondaryReplaced, problem.CopySaved}, p.Code) {
			h.t.Errorf("got the problem %v, want none about the copies of %s", p, zone)
		}
	}
}

func (h *history) transferElsewhere() {
	if _, err := axfr(h.main.at(), dynamicZone); err != nil {
		h.t.Fatal(err)
	}
}

// Whatever happens during a secondary's absence, its copy is read when it returns.
func TestSecondaryReturnsLate(t *testing.T) {
	t.Parallel()
	const lose = "rm -r store"
	type acts = []func(*history)
	crash, restart, transfer := (*history).crash, (*history).restart, (*history).transferElsewhere
	update := func(h *history) { h.update() }
	for name, c := range map[string]struct {
		script string
		acts   acts
		want   problem.Code
	}{
		"restart":               {restore, acts{restart}, problem.SecondaryDiffers},
		"crash":                 {restoreSnapshot, acts{crash}, problem.SecondaryDiffers},
		"transfer":              {restore, acts{transfer}, problem.ZoneDiverged},
		"passed serial":         {restore, acts{update}, problem.ZoneDiverged},
		"lost store":            {lose, acts{update, restart}, problem.SecondaryReplaced},
		"lost store, and crash": {lose, acts{transfer, crash}, problem.SecondaryDiffers},
	} {
		t.Run(name, func(t *testing.T) {
			h := restoreUnheard(t, c.script, func(h *history) {
				for _, act := range c.acts {
					act(h)
				}
				h.expectNoProblem(dynamicZone)
			})
			h.awaitSaved(h.updates[0])
			h.awaitProblem(c.want, dynamicZone)
		})
	}
}

// Regression: a secondary that asked for a transfer before it was polled lost its copy without a warning.
func TestAwaitedSecondaryAsksFirst(t *testing.T) {
	suite.Extra.Only(t) // TestSecondaryReturnsLate stays
	restoreUnheard(t, "rm -r store", func(h *history) {
		theirs := serialOf(h.main.at(), dynamicZone)
		h.update()
		// This is the request of BIND, which is still stopped.
		h.main.MustShell(fmt.Sprintf("dig -b %s -y hmac-sha256:%s:%s @%s -p %d %s IXFR=%d",
			h.main.n.addr(bindHost), keyName, secret, h.main.addr(), h.main.n.port, dynamicZone, theirs))
		h.awaitProblem(problem.ZoneDiverged, dynamicZone)
	})
}

// Regression: the next update replaced such a copy without a warning.
func TestLateSecondaryRefusesTransfer(t *testing.T) {
	h := restoreUnheard(t, restoreSnapshot+askWithoutKey, (*history).transferElsewhere)
	h.awaitProblem(problem.SecondaryDiffers, dynamicZone)
	if !h.update() {
		t.Fatal("the update was refused, want it accepted, because the copies may be ours")
	}
	h.awaitProblem(problem.SecondaryReplaced, dynamicZone)
}

// Regression: a restart ended the warning, and nothing else showed the loss.
func TestReplacementOutlastsRestart(t *testing.T) {
	h := restoreUnheard(t, restore, func(h *history) {
		h.update()
		h.restart() // after this, the primary may have sent the serial of the copies
	})
	h.awaitProblem(problem.SecondaryReplaced, dynamicZone)
	h.updates = h.updates[1:] // the first one is lost
	h.awaitCopies(dynamicZone)
	h.restart()
	h.awaitProblem(problem.SecondaryReplaced, dynamicZone)
	h.main.control("zone", "reload", dynamicZone, "--force")
	h.restart()
	h.expectNoProblem(dynamicZone)
}

func TestUnprovenCopyIsAccepted(t *testing.T) {
	h := restoreUnheard(t, restoreSnapshot+askWithoutKey, (*history).transferElsewhere)
	until(t, "all copies are reported", func() bool {
		return strings.Count(fmt.Sprint(h.status().Problems), "may have other records") == len(h.secondaries)
	}, h.main.log)
	h.main.control("zone", "reload", dynamicZone, "--force")
	h.expectNoProblem(dynamicZone)
	if !h.update() {
		t.Fatal("the update was refused, want it accepted")
	}
	h.expectNoProblem(dynamicZone)
}

func TestCrashAloneCastsNoDoubt(t *testing.T) {
	h := restoreUnheard(t, ":", (*history).crash)
	h.awaitCopies(dynamicZone)
	h.expectNoProblem(dynamicZone)
}

// Regression: a backup's updates were taken for the file's once their grant was revoked, so an edit passed the only copy.
func TestRestoreAfterRevoking(t *testing.T) {
	h := newHistory(t)
	h.update()
	// After a rollback, only the records show that the zone has updates.
	before := serialOf(h.main.at(), dynamicZone)
	hosts := h.hosts[dynamicZone]
	h.edit(dynamicZone, before+1)
	h.main.control("zone", "rollback", dynamicZone, fmt.Sprint(before))
	h.hosts[dynamicZone] = hosts
	h.whileStopped(backUp)
	h.update()
	h.awaitCopies(dynamicZone)
	h.whileStopped(restore + "; sed -i '/^zone:/s/, dynamic.*/}/' geodns.yaml")
	if text := h.awaitProblem(problem.ZoneDiverged, dynamicZone); !strings.Contains(text, "are refused") {
		t.Errorf("got %q, want edits to be refused", text)
	}
}

// addMember makes the primary one of a pair, and returns the other member.
func (h *history) addMember() *server {
	const host = 5
	n, port := h.main.n, harness.FreePort(h.t).Port()
	h.main.Stop()
	h.main.Append("geodns.yaml", "fleet:", "  key-file: fleet.key", "  servers:")
	for _, i := range []int{h.main.host, host} {
		h.main.Append("geodns.yaml", fmt.Sprintf(`    - {name: ns%d, site: s%[1]d, address: %q, fleet: "%s:%d"}`, i, n.at(i), n.addr(i), port))
	}
	h.main.MustShell(fmt.Sprintf("umask 077; echo %s > fleet.key; cp -r fleet.key world.mmdb zones %s", secret, n.home(host)))
	h.main.MustShell(fmt.Sprintf(`sed -E '/^(listen|http):/s/\.1:/.%d:/' geodns.yaml > %s/geodns.yaml`, host, n.home(host)))
	h.main.command = append(h.main.command, "--name", "ns1")
	h.main.boot()
	member := n.serve(harness.Geodns, host, target.Binary, "serve", "--config", n.home(host)+"/geodns.yaml", "--name", fmt.Sprint("ns", host))
	h.promote()
	// A stop must not meet these transfers. After two refused connections, BIND ignores its primary for ten minutes.
	h.awaitCopies(append(historyZones(), ownCatalog)...)
	return member
}

// Regression: the copy was taken for one that the secondary had fetched from the other member.
func TestSnapshotsOfAllMembers(t *testing.T) {
	t.Parallel()
	t.Run("equal serial", func(t *testing.T) {
		suite.Extra.Only(t) // the other case stays
		restorePairUnheard(t, 1).awaitProblem(problem.CopySaved, dynamicZone)
	})
	t.Run("passed serial", func(t *testing.T) { restorePairUnheard(t, 2).awaitProblem(problem.SecondaryReplaced, dynamicZone) })
}

// Regression: a new primary took every older serial for one that its predecessor had sent.
func TestPrimaryChangesAfterRestore(t *testing.T) {
	t.Parallel()
	t.Run("takeover", func(t *testing.T) {
		p := newRestoredPair(t, restore)
		p.main.Kill()
		p.promoteMember("--force")
		p.signalSecondaries(syscall.SIGCONT)
		p.awaitProblem(problem.SecondaryReplaced, dynamicZone)
	})
	t.Run("handover", func(t *testing.T) {
		suite.Extra.Only(t) // the other case stays
		p := newRestoredPair(t, restoreSnapshot)
		p.updateBoth()
		p.handOver()
		p.signalSecondaries(syscall.SIGCONT)
		p.awaitProblem(problem.SecondaryReplaced, dynamicZone)
	})
	t.Run("no restore", func(t *testing.T) {
		suite.Extra.Only(t) // TestCrashAloneCastsNoDoubt stays
		p := newRestoredPair(t, ":")
		p.updateBoth()
		p.handOver()
		p.signalSecondaries(syscall.SIGCONT)
		p.awaitSerials()
		p.expectNoProblem(dynamicZone)
	})
}

// restorePairUnheard is like restoreUnheard for both members of a pair, which then accept some updates.
func restorePairUnheard(t *testing.T, updates int) *history {
	p := newRestoredPair(t, restoreSnapshot)
	for range updates {
		p.updateBoth()
	}
	p.signalSecondaries(syscall.SIGCONT)
	return p.history
}

// pair is a history whose primary has another member.
type pair struct {
	*history
	member *server
}

func newPair(t *testing.T) *pair {
	p := &pair{history: newHistory(t)}
	p.member = p.addMember()
	p.updateBoth()
	return p
}

// newRestoredPair runs a script on both members while the secondaries are away. The backups lack the last update.
func newRestoredPair(t *testing.T, script string) *pair {
	p := newPair(t)
	p.whileBothStopped(backUp)
	p.updateBoth()
	p.awaitCopies(dynamicZone)
	p.signalSecondaries(syscall.SIGSTOP)
	p.whileBothStopped(script)
	return p
}

func (p *pair) updateBoth() {
	until(p.t, "an update is accepted", p.update, p.main.log)
	inSync := func() bool { return serialOf(p.member.at(), dynamicZone) == serialOf(p.main.at(), dynamicZone) }
	until(p.t, "the member has it", inSync, p.member.log)
}

func (p *pair) whileBothStopped(script string) {
	p.member.Stop()
	p.member.MustShell(script)
	p.whileStopped(script)
	p.member.boot()
}

// handOver changes the primary as for a reboot.
func (p *pair) handOver() {
	p.promoteMember()
	p.member.Stop()
}

// promoteMember swaps the roles, and waits until the new primary has missed the secondaries.
func (p *pair) promoteMember(flags ...string) {
	p.swapRoles(flags...)
	p.awaitSecondaries("are missed", func(peer control.Peer) bool { return !peer.Silent.IsZero() })
}

func (p *pair) swapRoles(flags ...string) {
	p.main, p.member = p.member, p.main
	p.promote(flags...)
}

func (h *history) promote(flags ...string) {
	command := append([]string{"promote"}, flags...)
	until(h.t, "it is promoted", func() bool { _, err := h.main.RunWithConfig(command...); return err == nil }, h.main.log)
}

// awaitSecondaries waits until the primary's status shows all outside secondaries in some state.
func (h *history) awaitSecondaries(state string, reached func(control.Peer) bool) {
	until(h.t, "the secondaries "+state, func() bool {
		all := readStatus[control.Peers](h, "--peers")
		peers := slices.DeleteFunc(all.Peers, func(peer control.Peer) bool { return peer.Name != "" || !reached(peer) })
		return len(peers) == len(h.secondaries)
	}, h.main.log)
}

func (h *history) awaitSerials() {
	h.awaitSecondaries("have shown their serials", func(peer control.Peer) bool { return peer.Silent.IsZero() && peer.Unknown == 0 })
}
