package leaks

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

const stepText = `copy the top-level transfer under "*"`

// startHidden starts a hidden primary on a binary. From then on, the stranger reports each zone that a plain secondary drops.
func startHidden(t *testing.T, binary, consumer string, lacksStep bool) *fleet {
	f := newFleet(t)
	f.lacksStep = lacksStep
	f.installEverywhere(binary)
	f.play("shape hidden; peers top; catalog " + consumer + "; add-public shop; add-public store; start")
	return f
}

// writeStep pushes the settings with or without the step.
func (f *fleet) writeStep(taken bool) {
	f.lacksStep = !taken
	f.writeCommit(f.head())
	f.Push()
}

// upgradeInTurn replaces each member's process by this build, the primary last.
func (f *fleet) upgradeInTurn() {
	for _, role := range []string{"third", "second", "primary"} {
		m := f.findMember(role)
		m.InstallBinary(target.Binary)
		var upgrade struct{ Pid int }
		out := m.MustRun("upgrade", "-o", "json")
		if err := json.NewDecoder(strings.NewReader(out)).Decode(&upgrade); err != nil || m.AwaitExit() != nil {
			f.t.Fatalf("geodns upgrade has printed %s, want a new process in place of the old one", out)
		}
		m.Follow(upgrade.Pid)
		f.AwaitProtected()
	}
}

func (f *fleet) requireStepError(m *harness.Machine, args ...string) {
	f.t.Helper()
	if out, err := m.RunWithConfig(args...); err == nil || !strings.Contains(strings.Join(strings.Fields(out), " "), stepText) {
		f.t.Fatalf("geodns %s = %q, %v; want an error that names the step", args[0], out, err)
	}
}

// awaitRefusedCatalog waits until the consumer has asked for the catalog's new version in vain.
func (f *fleet) awaitRefusedCatalog() {
	f.await(func() error {
		for line := range strings.Lines(f.consumer.Log()) {
			if strings.Contains(line, catalog) && strings.Contains(line, "REFUSED") {
				return nil
			}
		}
		return fmt.Errorf("no member has refused %v the catalog", f.consumer)
	})
}

// Without the step, no command puts the settings in force, and a start leaves the secondaries their copies.
func TestHiddenPrimaryWithoutStep(t *testing.T) {
	previous := suite.Previous(t)
	for _, consumer := range []string{"knot", "bind"} {
		t.Run(consumer, func(t *testing.T) {
			suite.Extra.Case(t, consumer == "bind") // the case with Knot stays
			t.Parallel()
			f := startHidden(t, cmp.Or(previous, target.Binary), consumer, previous != "")
			if previous == "" {
				f.writeStep(false)
				f.requireStepError(f.findMember("primary"), "pull")
				for _, m := range f.Members {
					m.MustShell("git -c maintenance.auto=false pull -q --ff-only")
				}
				f.requireStepError(f.findMember("second"), "reload")
			}
			f.installEverywhere(target.Binary)
			f.requireStepError(f.findMember("third"), "check")
			f.requireStepError(f.findMember("third"), "upgrade")

			for _, role := range []string{"third", "second", "primary"} {
				f.findMember(role).Restart()
				f.AwaitProtected()
			}
			f.awaitRefusedCatalog()
			f.await(func() error {
				var status struct {
					Incidents []struct{ Kind, Level string }
				}
				body, err := f.AwaitPrimary().Get("status")
				if err = cmp.Or(err, json.Unmarshal(body, &status)); !strings.Contains(fmt.Sprint(status), "{secondaries-starved critical}") {
					return fmt.Errorf("the status has %v (error: %v), want a critical incident about the secondaries", status, err)
				}
				return nil
			})
			for _, z := range f.listUsedZones() {
				f.await(func() error { return f.checkCopies(z) })
			}

			f.writeStep(true)
			f.play("edit shop; add-public farm; add plain; settle")
		})
	}
}

// With the step, an upgrade loses nothing.
func TestHiddenPrimaryWithStep(t *testing.T) {
	previous := suite.Previous(t)
	for _, consumer := range []string{"knot", "bind"} {
		t.Run(consumer, func(t *testing.T) {
			suite.Extra.Only(t) // TestHiddenPrimaryWithoutStep stays
			t.Parallel()
			f := startHidden(t, cmp.Or(previous, target.Binary), consumer, previous != "")
			f.writeStep(true)
			f.play("edit store; settle; update shop; drain")
			f.upgradeInTurn()
			f.play("settle; edit shop; add-public farm; add plain; settle")
			for _, m := range f.listSecondaries() {
				if texts, err := f.read(m, stranger, "lease", findZone("shop")); len(texts) != 1 {
					t.Errorf("%v has the dynamic records %q (error: %v), want one", m, texts, err)
				}
			}
		})
	}
}
