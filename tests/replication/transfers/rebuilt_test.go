package transfers

import (
	"fmt"
	"syscall"
	"testing"

	"geodns/internal/base/problem"
)

// datedSerial is above every serial that a history has had.
const datedSerial = 2027010901

func (h *history) confirm() { h.main.control("zone", "reload", dynamicZone, "--force") }

// expectWithheld requires that the primary protects the copies, which still have the first update.
func (h *history) expectWithheld() {
	h.t.Helper()
	h.awaitProblem(problem.ZoneDiverged, dynamicZone)
	if c, err := axfr(h.main.at(), dynamicZone); err == nil && c.serial >= datedSerial {
		h.t.Fatalf("the primary sends serial %d, want no transfer that replaces the copies", c.serial)
	}
	for _, s := range h.secondaries {
		if c, err := axfr(s.at(), dynamicZone); err != nil || !c.records[h.updates[0]+"."+dynamicZone+" 60 IN A 192.0.2.1"] {
			h.t.Fatalf("%s has %v (%v), want it to keep %s", s.kind, c, err, h.updates[0])
		}
	}
}

// Regression: a file with a newer serial deleted the only copies of the updates.
func TestRebuildWithANewerFile(t *testing.T) {
	t.Parallel()
	const lose = "rm -r store"
	start := func(h *history, script string) {
		h.main.Stop()
		h.main.MustShell(script)
		h.edit(dynamicZone, datedSerial)
		h.main.boot()
	}
	for name, rebuild := range map[string]func(*history){
		"lost store":     func(h *history) { start(h, lose) },
		"restored store": func(h *history) { start(h, restore) },
		"unreadable copies": func(h *history) {
			start(h, lose+askWithoutKey)
			h.secondaries = h.secondaries[:1] // only BIND accepts a NOTIFY without the key
		},
		"edit after the start": func(h *history) {
			h.whileStopped(lose)
			h.awaitProblem(problem.ZoneDiverged, dynamicZone)
			h.edit(dynamicZone, datedSerial)
		},
		"restart before the secondaries return": func(h *history) {
			h.signalSecondaries(syscall.SIGSTOP)
			start(h, lose)
			h.restart()
			h.signalSecondaries(syscall.SIGCONT)
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory(t)
			h.whileStopped(backUp)
			h.update()
			h.awaitCopies(dynamicZone)
			rebuild(h)
			h.expectWithheld()
			h.restart()
			h.expectWithheld()
			if h.update() {
				t.Fatal("an update was accepted, want it refused")
			}

			h.hosts[dynamicZone] = append(h.hosts[dynamicZone], h.updates...)
			h.save(dynamicZone, datedSerial)
			h.confirm()
			h.awaitCopies(dynamicZone)
			h.restart()
			if !h.update() {
				t.Error("an update was refused after the confirmation, want it accepted")
			}
			h.expectNoProblem(dynamicZone)
		})
	}
}

// A higher serial alone holds nothing back.
func TestRebuildWithEqualRecords(t *testing.T) {
	h := newHistory(t)
	h.main.Stop()
	h.main.Remove("store")
	h.save(dynamicZone, datedSerial)
	h.main.boot()
	h.awaitCopies(dynamicZone)
	h.expectNoProblem(dynamicZone)
}

// A secondary may also transfer from the other member, so that member must not get the zone either.
func TestRebuiltPairWithANewerFile(t *testing.T) {
	p := newPair(t)
	p.awaitCopies(dynamicZone)
	p.whileBothStopped(fmt.Sprintf("rm -r store; sed -i 's/hostmaster 10/hostmaster %d/' zones/%szone", datedSerial, dynamicZone))
	p.promote()
	p.expectWithheld()
	if serial := serialOf(p.member.at(), dynamicZone); serial >= datedSerial {
		t.Fatalf("the other member has serial %d, want it withheld", serial)
	}
	p.updates = nil
	p.confirm()
	p.awaitCopies(dynamicZone)
	p.updateBoth()
}
