package keymgr

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/tests/harness/suite"
)

// joinFleet makes a machine number its states.
func (m *machine) joinFleet() *machine {
	others := &absentSigner{}
	others.back.Store(true)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Signers = others
	return m
}

// send returns the zone's copy as another server receives it.
func (m *machine) send() (c Copy) {
	must(0, json.Unmarshal(must(json.Marshal(must(m.CopyOf(zonefile.Apex(example))))), &c))
	return c
}

// succeed starts a signer that gets the copies in turn, restarts, and takes over with the given settings.
func (n *internet) succeed(settings string, copies ...Copy) *machine {
	m := n.newMachine(asSecondary)
	m.start()
	m.copy(n.secondary)
	must(0, m.StoreCopies(copies, true))
	m.restart()
	m.copy(n.secondary)
	m.ResumeStates()
	m.text = settings
	m.restart()
	return m.joinFleet()
}

func TestOlderStateNeverReplacesNewer(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		first := n.secure().joinFleet()
		older := first.send()
		must(first.Roll(example))
		n.reach(control.KeysRollDS)
		n.pass(day)
		newer := first.send()
		first.stop()

		m := n.succeed(on, older, newer, older)
		must(0, m.StoreCopies([]Copy{older}, false))
		if got := m.state(example); got.Phase != control.KeysRollDS || got.Waited < 20*time.Hour {
			t.Errorf("the successor has the state %s, and has waited %v; want roll-ds and about a day", got.Phase, got.Waited)
		}
		n.reach(control.KeysSecure)
	})
}

// A successor that was away may have any earlier state.
func TestSuccessorMissedSteps(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	phases := []control.KeyPhase{control.KeysRollAlgorithm, control.KeysRollPublish, control.KeysRollDS, control.KeysRollSign, control.KeysSecure}
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure().joinFleet()
		states := []state{m.state(example)}
		must(m.RollAlgorithm(example, "ed25519"))
		for _, phase := range phases {
			n.reach(phase)
			n.pass(time.Minute)
			z, current := m.serving(example), m.state(example)
			if !current.fits(z) {
				t.Errorf("the state %s does not fit its own version", phase)
			}
			for _, s := range states {
				// The unpublished signatures of the old algorithm do no harm.
				if s.fits(z) && s.Phase != control.KeysRollSign {
					t.Errorf("the earlier state %s fits the version of %s, want it refused", s.Phase, phase)
				}
			}
			states = append(states, current)
		}
	})
}

func TestLeavingSurvivesTakeover(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	for _, spare := range []string{"current", "outdated", "none"} {
		simulate(t, func(t *testing.T, n *internet) {
			first := n.secure().joinFleet()
			c := first.send()
			first.reload(off)
			must(first.Off(example, false))
			n.pass(time.Hour)
			switch spare {
			case "current":
				c = first.send()
			case "none":
				c.State = nil
			}
			first.stop()
			m := n.newMachine(asSecondary)
			m.start()
			m.copy(n.secondary)
			must(0, m.StoreCopies([]Copy{c}, true))
			m.ResumeStates()
			m.mu.Lock()
			err := m.pass(m.zones.entry(zonefile.Apex(example)), m.setting(example), n.secondary)
			m.mu.Unlock()
			if got := m.state(example).Phase; err != nil || got != control.KeysLeaving {
				t.Errorf("with the spare %q, the state is %s (error: %v), want leaving", spare, got, err)
			}
		})
	}
}

// The primary was away when the keys were imported on its predecessor.
func TestPrimaryGetsMissedImport(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		p := must(generate(example, 13, nil))
		signed := signElsewhere(p)
		n.delegate(signed)
		former := n.newMachine(asSecondary)
		former.start()
		must(former.joinFleet().Import(control.ImportRequest{Files: p.files()}))
		former.SuspendStates()
		contains(t, former.status(example).Todo, "on the primary")
		c := former.send()
		former.stop()

		m := (&provider{n, signed, "ns.provider.example.", providerAddr}).startWithoutKeys()
		m.expectServed("without the keys", false)
		must(0, m.StoreCopies([]Copy{c}, false))
		m.expectServed("with the copy", true)
	})
}

// Regression: on the primary, the advice was to wait until that server became the primary.
func TestImportAsksForZoneFile(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		files := must(generate("new.example.", 13, nil)).files()
		contains(t, must(n.secure().Import(control.ImportRequest{Files: files})).Todo, "add the zone's file")
	})
}

func TestKeyMadeWithoutResolverPagesNobody(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	for _, notified := range []string{"", `"` + providerAddr + `:53"`} {
		for _, harm := range []string{"delegated here", "transferred"} {
			simulate(t, func(t *testing.T, n *internet) {
				p := newProvider(n)
				servers := map[string]*zone.Zone{}
				n.silent[resolverAddr], n.silent[providerAddr] = true, true
				m := n.newMachine(on + "transfer: {notify: [" + notified + "]}\n")
				m.open()
				m.observer.Network = fixedServers{p, servers}
				m.load()
				m.run()
				m.expectServed("without a resolver", true)
				servers[providerAddr] = p.signed
				for _, silent := range []bool{false, true, false} {
					n.locked(func() { n.silent[resolverAddr] = silent })
					if s := m.status(example); s.Bogus || s.State == control.KeysBlocked {
						t.Fatalf("notifying [%s], resolver silent = %t: got %+v, want only a warning", notified, silent, s)
					}
				}
				contains(t, m.problems(), "before you delegate it here")
				contains(t, m.requestTransfer(providerAddr), "withheld")
				synctest.Wait()
				if harm == "transferred" {
					p.signed = m.serving(example)
				} else {
					p.host = "ns1.example.org."
				}
				if s := m.status(example); !s.Bogus && s.State != control.KeysBlocked {
					t.Errorf("once the zone is %s: got %+v, want it bogus or blocked", harm, s)
				}
			})
		}
	}
}

// Regression: the successor waited for the lost primary to confirm the keys, and withheld transfers meanwhile.
func TestDoubtEndsWithoutParentToAsk(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]doubt{"": unanswered, "zone: {\"*\": {query-allow: [10.0.0.0/8]}}\n": ""} {
		simulate(t, func(t *testing.T, n *internet) {
			first := n.secure().joinFleet()
			sent := first.send()
			sent.State.Doubt = unanswered
			first.stop()
			m := n.newMachine(asSecondary + settings)
			m.start()
			m.copy(n.secondary)
			must(0, m.StoreCopies([]Copy{sent}, true))
			m.ResumeStates()
			if got := m.state(example); !got.active() || got.Doubt != want {
				t.Errorf("with the settings %q, the successor has the state %q with the doubt %q, want %q", settings, got.Phase, got.Doubt, want)
			}
		})
	}
}
