package keymgr

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/zonefile"
)

const anyZone = "$TTL 60\n@ SOA ns1.example.org. h 1 3600 600 604800 60\n@ NS ns1.example.org.\n"

// Slow answers hold up neither the start nor an unsigned zone, and are no fault of the file.
func TestAskingDelaysNothing(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		n.held = make(chan struct{})
		m := n.newMachine(on)
		m.zoneFiles["plain.example."] = anyZone
		m.start()
		if m.serving("plain.example.") == nil || m.serving(example) != nil || len(m.keyFiles("*")) > 0 {
			t.Errorf("before the answers: %+v", m.Brief())
		}
		if s := m.Brief()[0]; s.State != control.KeysChecking || len(s.Problems) > 0 || s.WaitsFor == "" {
			t.Errorf("status before the answers = %+v, want checking, with a reason and without problems", s)
		}
		close(n.held)
		if synctest.Wait(); !dnssec.Managed(m.serving(example)) {
			t.Errorf("after the answers: %+v", m.Brief())
		}
	})
}

// One timeout does not keep the zone from a server that has never had it.
func TestNewSecondaryWasSilent(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		n.silent[resolverAddr], n.silent[secondaryAddr] = true, true
		m, peer := n.newMachine(on), netip.MustParseAddr(secondaryAddr)
		m.start()
		synctest.Wait()
		contains(t, m.MayTransfer(zonefile.Apex(example), peer, "", false), "withheld")
		synctest.Wait()
		n.locked(func() { delete(n.silent, secondaryAddr) })
		if err := m.MayTransfer(zonefile.Apex(example), peer, "", false); err != nil {
			t.Error(err)
		}
	})
}

func TestNobodyAnswers(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"import", "confirm"} {
		simulate(t, func(t *testing.T, n *internet) {
			first := n.secure()
			exported, valid := must(first.Export(example)), n.secondary
			first.stop()
			n.silent[resolverAddr], n.silent[secondaryAddr], n.cutOff = true, true, true
			m := n.newMachine(on)
			m.zoneFiles[example] = strings.NewReplacer(" 1 3600", " 99 3600", "198.51.100.1", "198.51.100.2").Replace(exampleFile)
			m.start()
			m.restart()
			if n.pass(day); !dnssec.Managed(m.serving(example)) || n.secondary != valid {
				t.Fatalf("with the resolver and the secondary silent: signed here = %t, secondary's copy unchanged = %t, want both true; status: %+v",
					dnssec.Managed(m.serving(example)), n.secondary == valid, m.status(example))
			}
			contains(t, m.problems(), "transfers to 192.0.2.2 are withheld", "geodns dnssec confirm example.org")
			contains(t, m.MayTransfer(zonefile.Apex(example), netip.MustParseAddr(secondaryAddr), "", false), "withheld")
			if remedy == "confirm" {
				must(m.Confirm(example))
				if err := m.MayTransfer(zonefile.Apex(example), netip.MustParseAddr(secondaryAddr), "", true); err != nil ||
					strings.Contains(m.problems(), "withheld") {
					t.Errorf("MayTransfer after confirm = %v with the problems %q, want the transfer", err, m.problems())
				}
				return
			}
			n.locked(func() { clear(n.silent) })
			time.Sleep(maxPause)
			n.cutOff = false
			n.pass(time.Hour)
			n.locked(func() { n.silent[resolverAddr], n.silent[secondaryAddr] = true, true })
			if m.restart(); m.serving(example) != nil {
				t.Error("a restart brought back the wrong key")
			}
			n.locked(func() { clear(n.silent) })
			must(m.Import(control.ImportRequest{Files: exported}))
			recovers(t, n)
		})
	}
}

// A secondary that is neither notified nor found by its name shows its keys when it requests a transfer.
func TestTransferShowsOtherKeys(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		n.secure().stop()
		n.silent[resolverAddr], n.cutOff = true, true
		m := n.newMachine(on)
		m.start()
		n.overtake()
		if n.pass(time.Hour); m.serving(example) != nil {
			t.Error("the wrong key is still served")
		}
		contains(t, m.problems(), "secondary 192.0.2.2:53 answers with other keys")
	})
}

func TestConfirmDoesNotOverruleTheDS(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		n.secure().stop()
		m := n.newMachine(on)
		m.start()
		if contains(t, errorOf(m.Confirm(example)), "the parent's DS names key", "--force"); len(m.keyFiles("*")) > 0 {
			t.Error("a key was made")
		}
		if s := must(m.ConfirmKeys(example, true)); !s.Bogus || m.serving(example) == nil {
			t.Errorf("status after confirm --force = %+v, want the zone served and reported as bogus", s)
		}
		if m.restart(); m.serving(example) == nil {
			t.Errorf("a restart undid the confirmation: %+v", m.status(example))
		}
	})
}

func TestSwitchedOnAgainBesideTheOldDS(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newInternet(t)
		m := n.secure()
		m.reload(off)
		must(m.Off(example, true))
		if contains(t, m.reload(on), "the parent's DS names key"); m.serving(example).Signed() {
			t.Error("the zone is signed with a key that no DS names")
		}
		n.locked(func() { n.ds = nil })
		n.reach(control.KeysSecure)
	})
}

func TestCrashBetweenTwoFiles(t *testing.T) {
	t.Parallel()
	for _, algorithm := range []uint8{dns.ECDSAP256SHA256, dns.ED25519} {
		simulate(t, func(t *testing.T, n *internet) {
			m, p := n.newMachine(on), must(generate(example, algorithm, nil))
			half := p.files()[0]
			m.restore(backup{filepath.Join("keys", half.Name): []byte(half.Text)}, "*")
			m.start()
			n.reach(control.KeysSecure)
			if m.restart(); m.problems() != "" || !slices.Equal(keysOf(m.serving(example)), []public{p.public}) {
				t.Errorf("status after a restart = %+v, want the key from before the crash and no problems", m.status(example))
			}
		})
	}
}

// family starts a primary for example.org and its child, which only the parent's secondary can show.
func family(n *internet) *machine {
	m := n.newMachine("zone: {\"*\": {dnssec: on}}\n")
	m.zoneFiles[example], m.zoneFiles[child] = exampleFile+"kid NS ns1\n", anyZone
	return m
}

const child = "kid." + example

func TestParentAndChildInAnyOrder(t *testing.T) {
	t.Parallel()
	for _, order := range [][]string{{example, child}, {child, example}} {
		simulate(t, func(t *testing.T, n *internet) {
			first := family(n)
			first.start()
			n.pass(2 * day)
			ds := first.status(child).DS
			exported := map[string][]control.KeyFile{example: must(first.Export(example)), child: must(first.Export(child))}
			first.stop()

			m := family(n)
			m.start()
			for _, name := range order {
				contains(t, m.status(name).State, "blocked")
				must(m.Import(control.ImportRequest{Files: exported[name]}))
				n.overtake()
				for range 2 {
					n.observe()
					if got := records(n.secondary, child, dns.TypeDS); len(got) == 0 || !strings.HasSuffix(ds[0], rdataText(got[0])) {
						t.Fatalf("after the import of %s, the child's DS is %v, not %v", name, got, ds)
					}
					m.restart()
				}
			}
			if n.pass(day); m.status(child).State != control.KeysSecure || !slices.Equal(m.status(child).DS, ds) {
				t.Errorf("the child's status after a day = %+v, want secure with the DS %v", m.status(child), ds)
			}
		})
	}
}

func TestDSCountsOnAllOfTheParentsServers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := family(n)
		m.start()
		n.observe()
		lags := func(want control.KeyPhase) {
			t.Helper()
			n.stalled = true
			n.pass(day)
			if s := m.status(child); s.State != want || !s.Until.IsZero() {
				t.Errorf("the child's status while a parent server lags = %+v, want %s with no wait running", s, want)
			}
			contains(t, m.status(child).Todo, "ns2.example.net. (192.0.2.2) answers other DS records")
			n.stalled = false
			n.pass(day)
		}
		lags(control.KeysAwaitingDS)
		must(m.Roll(child))
		lags(control.KeysRollDS)
		m.reload(on)
		must(m.Off(child, false))
		lags(control.KeysLeaving)
		contains(t, m.status(child).State, "off")
	})
}

func TestParentSaysWhoServesTheChild(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := family(n)
		m.zoneFiles[example] += "kid NS ns2.example.net.\n"
		m.start()
		if n.pass(day); len(m.status(child).DS) > 0 {
			t.Errorf("the child's status = %+v, want no DS while a server in the parent's NS records lacks the keys", m.status(child))
		}
		contains(t, m.status(child).Todo, "ns2.example.net. (192.0.2.2) does not have the new keys")
	})
}

// Only what older releases would misread gets the new format.
func TestStateFormats(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		stored := func() string { return string(must(os.ReadFile(m.keyFiles("*.json")[0]))) }
		if contains(t, stored(), `"format": 1`); strings.Contains(stored(), "doubt") {
			t.Errorf("the state file of a secure zone has a doubt, which format 1 lacks:\n%s", stored())
		}
		must(m.RollAlgorithm(example, "ed25519"))
		contains(t, stored(), `"format": 2`)
		n.reach(control.KeysSecure)
		contains(t, stored(), `"format": 1`)
	})
}
