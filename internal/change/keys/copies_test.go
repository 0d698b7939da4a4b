package keys

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"geodns/internal/config"
	"geodns/internal/dns/zone"
	"geodns/internal/server/control"
)

// absentSigner is one other signer, which stores nothing until it is back.
type absentSigner struct{ back atomic.Bool }

func (*absentSigner) MayMakeKeys() error { return nil }

func (s *absentSigner) Unstored(string, string) []string {
	if s.back.Load() {
		return nil
	}
	return []string{"ns2"}
}

func TestNewKeyWaitsForSigners(t *testing.T) {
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
			if z := m.serving(example); !slices.Equal(keysOf(z), before) || len(m.Publisher.Signer.Status(z.Apex()).Signatures) != 1 {
				t.Fatal("the new key is in use, although a signer lacks it")
			}
			contains(t, m.status(example).Todo, "stored on ns2", "dnssec confirm")
			if tt.confirm {
				must(m.Confirm(example))
			} else {
				signer.back.Store(true)
				m.CopiesStored([]string{example})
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
		current := must(m.CopyOf(example))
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
