package keymgr

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/tests/harness/suite"
)

// absentSigner is one other signer, which stores nothing until it is back.
type absentSigner struct {
	back      atomic.Bool
	successor bool // it would take over
}

func (*absentSigner) MayMakeKeys() error { return nil }

func (s *absentSigner) Unstored(wire.Domain, string) []string {
	if s.back.Load() {
		return nil
	}
	return []string{"ns2"}
}

func (s *absentSigner) UnstoredOnSuccessors(zone wire.Domain, tags string) []string {
	if !s.successor {
		return nil
	}
	return s.Unstored(zone, tags)
}

func TestNewKeyWaitsForSigners(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	for _, tt := range []struct {
		algorithm string
		confirm   bool
	}{{"", false}, {"", true}, {"ed25519", false}} {
		simulate(t, func(t *testing.T, n *internet) {
			m, signer := n.secure(), &absentSigner{}
			m.mu.Lock()
			m.Signers = signer
			m.mu.Unlock()
			before := keysOf(m.serving(example))
			must(m.RollAlgorithm(example, tt.algorithm))
			n.pass(2 * day)
			if z := m.serving(example); !slices.Equal(keysOf(z), before) || len(m.Publisher.Signer.Status(z.Domain()).Signatures) != 1 {
				t.Fatal("the new key is in use, although a signer lacks it")
			}
			contains(t, m.status(example).Todo, "stored on ns2", "dnssec confirm")
			if tt.confirm {
				must(m.Confirm(example))
			} else {
				signer.back.Store(true)
				m.CopiesStored([]wire.Domain{zonefile.Apex(example)})
			}
			n.reach(control.KeysSecure)
			if slices.Contains(keysOf(m.serving(example)), before[0]) {
				t.Error("the old key is still published")
			}
		})
	}
}

// A signer keeps every key that the zone publishes, and retires the others.
func TestStoredCopies(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		signer := n.newMachine("")
		signer.start()
		signer.copy(m.serving(example))
		store := func(c Copy, fromPrimary bool, files int) {
			t.Helper()
			must(0, signer.StoreCopies([]Copy{c}, fromPrimary))
			if got := signer.keyFiles("*.private"); len(got) != files {
				t.Fatalf("got %q, want %d files", got, files)
			}
		}
		current := must(m.CopyOf(zonefile.Apex(example)))
		other := Copy{Zone: example, Files: must(generate(example, 13, nil)).files()}
		store(other, false, 0)
		if signer.HasKeysOf(m.serving(example)) {
			t.Error("HasKeysOf = true after a copy of another key, want false")
		}
		store(current, false, 1)
		store(other, true, 2)
		store(current, true, 1)
		if !signer.HasKeysOf(m.serving(example)) {
			t.Error("HasKeysOf = false after a copy of the zone's key, want true")
		}
	})
}

// The advice promises a key only if another server would send it.
func TestAdviceAboutMissingKeys(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		ours, file := n.secure().serving(example), parseZone(example, exampleFile)
		servers := []config.Member{{Name: "ns1", Signer: true}, {Name: "ns2"}, {Name: "ns3", Signer: true}}
		const importFirst = "is not here; run geodns dnssec import"
		for name, tt := range map[string]struct {
			z       *zone.Zone
			self    string
			servers []config.Member
			want    string
		}{
			"two signers":     {ours, "ns1", servers, "is not here; another signer (ns3) will send it"},
			"the only signer": {ours, "ns1", servers[:2], importFirst},
			"not a signer":    {ours, "ns2", servers, importFirst},
			"no fleet":        {ours, "", nil, importFirst},
			"not signed here": {file, "ns1", servers, importFirst},
		} {
			var fleet config.Fleet
			fleet.Self, fleet.Servers = tt.self, tt.servers
			_, err := state{Zone: example}.adopt(nil, ours, nil, time.Now())
			contains(t, name+": "+nameSenders(err, tt.z, &fleet).Error(), tt.want, "dnssec import")
		}
	})
}

// A zone without a DS does not wait for a signer that is down, but a signer that would take over must have each key.
func TestNewKeyWaitsForSuccessors(t *testing.T) {
	t.Parallel()
	for _, successor := range []bool{true, false} {
		simulate(t, func(t *testing.T, n *internet) {
			n.registry = false
			m := n.newMachine(on)
			signer := &absentSigner{successor: successor}
			m.open()
			m.Signers = signer
			m.load()
			m.run()
			wantKeys := func(want int) {
				t.Helper()
				n.pass(time.Hour)
				if successor {
					if got := len(keysOf(m.serving(example))); got != want-1 {
						t.Fatalf("the zone has %d keys while a successor lacks the new one, want %d", got, want-1)
					}
					contains(t, m.status(example).Todo, "stored on ns2", "dnssec confirm")
					signer.back.Store(true)
					m.CopiesStored([]wire.Domain{zonefile.Apex(example)})
					n.pass(time.Minute)
				}
				if got := len(keysOf(m.serving(example))); got != want {
					t.Fatalf("the zone has %d keys, want %d", got, want)
				}
			}
			wantKeys(1)
			n.reach(control.KeysAwaitingDS)
			signer.back.Store(false)
			must(m.Roll(example))
			wantKeys(2)
		})
	}
}

// Regression: a signer that took over in roll-ds called the new DS too early, although the zone's CDS asked for it.
func TestResumedRollOverExpectsTheNewDS(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		first := n.secure()
		must(first.Roll(example))
		n.reach(control.KeysRollDS)
		n.pass(time.Hour)
		keys := must(first.CopyOf(zonefile.Apex(example)))
		first.stop()

		m := n.newMachine(asSecondary)
		m.start()
		m.copy(n.secondary)
		must(0, m.StoreCopies([]Copy{keys}, true))
		m.text = on
		m.restart()
		n.pass(time.Hour)
		if s := m.status(example); s.State != control.KeysRollPublish || len(s.Problems) > 0 {
			t.Errorf("after the takeover, the state is %s with the problems %q; want roll-publish without any", s.State, s.Problems)
		}
	})
}

// Regression: after a takeover, a secure zone was shown as publishing until the lost server returned.
func TestSecureZoneStaysSecureAfterTakeover(t *testing.T) {
	t.Parallel()
	for _, before := range []control.KeyPhase{control.KeysSecure, control.KeysPublishing} {
		simulate(t, func(t *testing.T, n *internet) {
			first := n.newMachine(on)
			first.start()
			n.reach(before)
			n.pass(10 * time.Minute)
			keys := must(first.CopyOf(zonefile.Apex(example)))
			first.stop()

			m := n.newMachine(asSecondary)
			m.start()
			m.copy(n.secondary)
			must(0, m.StoreCopies([]Copy{keys}, true))
			n.locked(func() { n.silent[secondaryAddr] = true })
			m.text = on
			m.restart()
			n.pass(day)
			if s := m.status(example); s.State != before {
				t.Errorf("after a takeover with a silent name server, the status is %+v, want the state %s", s, before)
			}
		})
	}
}
