package keymgr

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
)

// A backup from the middle of a roll-over has both keys. Only the signatures on another server show that the
// roll-over has ended, and that caches no longer know the old key.
func TestRestoreDoesNotRepeatAFinishedRollOver(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		restored string
		cutOff   bool
	}{
		"keys and state":          {restored: "K*"},
		"whole disk, cut off":     {restored: "*", cutOff: true},
		"key files only, cut off": {restored: "K*+0*", cutOff: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *internet) {
				m := n.secure()
				must(m.Roll(example))
				n.reach(control.KeysRollDS)
				m.stop()
				duringRoll := m.backup()
				m.start()
				n.reach(control.KeysSecure)
				n.pass(2 * time.Hour)
				want := keysOf(n.secondary)
				m.stop()

				n.silent[resolverAddr], n.silent[secondaryAddr] = tt.cutOff, tt.cutOff
				m = n.newMachine(on)
				m.restore(duringRoll, tt.restored)
				m.start()
				time.Sleep(time.Hour)
				n.locked(func() { clear(n.silent) })
				time.Sleep(maxPause)
				n.overtake()
				if got := keysOf(m.serving(example)); !slices.Equal(got, want) {
					t.Fatalf("published keys = %s, want only %s; status: %+v", tagsText(got), tagsText(want), m.status(example))
				}
				m.edit("198.51.100.1", "198.51.100.2")
				recovers(t, n)
			})
		})
	}
}

// A replaced key stays published for a while, but signs nothing, so a backup from that time does not have it.
func TestRestoreNeedsNoReplacedKey(t *testing.T) {
	t.Parallel()
	for name, cutOff := range map[string]bool{"with answers": false, "cut off": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *internet) {
				m := n.secure()
				must(m.Roll(example))
				n.reach(control.KeysRollSign)
				n.pass(time.Hour)
				want := keysOf(n.secondary)
				m.stop()
				files := m.backup()

				n.silent[resolverAddr], n.silent[secondaryAddr] = cutOff, cutOff
				m = n.newMachine(on)
				m.restore(files, "K*+0*")
				m.start()
				n.locked(func() { clear(n.silent) })
				time.Sleep(maxPause)
				n.overtake()
				if got := keysOf(m.serving(example)); !sameSet(got, want) {
					t.Fatalf("published keys = [%s], want [%s]; problems: %s", tagsText(got), tagsText(want), m.problems())
				}
				m.edit("198.51.100.1", "198.51.100.2")
				recovers(t, n)
			})
		})
	}
}

// A backup brings back the file of a replaced key, which may have leaked. It must not be taken for a new first key.
func TestReplacedKeyFromABackupStaysOut(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"found", "imported"} {
		t.Run(way, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *internet) {
				m := n.secure()
				replaced := keysOf(n.secondary)[0]
				beforeRoll := m.backup()
				must(m.Roll(example))
				n.reach(control.KeysSecure)
				n.pass(2 * time.Hour)
				exported := must(m.Export(example))
				m.stop()

				m = n.newMachine(on)
				m.restore(beforeRoll, "K*")
				if way == "found" {
					m.restore(backupOf(exported), "*")
				}
				m.start()
				if way == "imported" {
					must(m.Import(control.ImportRequest{Files: exported}))
				}
				n.overtake()
				n.reach(control.KeysSecure)
				if got := m.keyFiles("retired/" + replaced.fileName(example) + ".*"); len(got) != 2 {
					t.Errorf("retired files of the replaced key = %q, want its .key and .private", got)
				}

				m.reload(off)
				must(m.Off(example, false))
				n.reach(control.KeysOff)
				m.reload(on)
				if got := keysOf(m.serving(example)); len(got) != 1 || got[0] == replaced {
					t.Errorf("keys after signing was turned on again = [%s], want one key other than %d", tagsText(got), replaced.tag())
				}
			})
		})
	}
}

// The operator may have put a newer key into the directory for later use.
func TestNewerKeyFileIsKept(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.newMachine(on)
		m.start()
		n.pass(time.Hour)
		newer := must(generate(example, dns.ED25519, nil))
		m.restore(backupOf(newer.files()), "*")
		n.reach(control.KeysSecure)
		if got := m.keyFiles(newer.fileName(example) + ".*"); len(got) != 2 {
			t.Errorf("files of the newer key = %q, want its .key and .private", got)
		}
	})
}

// The files of a replaced key are recognised by their text, so reading and writing a key must not change that text.
func TestOwnKeyFilesAreRecognised(t *testing.T) {
	t.Parallel()
	for algorithm := range bits {
		d, p := directory(t.TempDir()), must(generate(example, algorithm, nil))
		must(0, d.write(&state{Zone: example}, p))
		if !d.wrote(must(d.readKey(example, p.public))) {
			t.Errorf("the files of a key with algorithm %d are not recognised", algorithm)
		}
	}
}

// A key that the operator has put into the directory may be older than the current key, or have no date.
func TestSpareKeyFileIsKept(t *testing.T) {
	t.Parallel()
	for name, times := range map[string]string{"older": "Created: 19990101000000\n", "without a date": ""} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *internet) {
				m := n.newMachine(on)
				m.start()
				n.pass(time.Hour)
				spare, files := bindKey(257, "")
				files[0].Text, _, _ = strings.Cut(files[0].Text, "Created")
				files[0].Text += times
				m.restore(backupOf(files), "*")
				n.reach(control.KeysSecure)
				if got := m.keyFiles(spare.fileName(example) + ".*"); len(got) != 2 {
					t.Errorf("files of the spare key = %q, want its .key and .private", got)
				}
			})
		})
	}
}

// Another signer may publish a KSK that signs nothing. If that KSK is the older one, the other gets the role next here,
// but the signer's copies are not ahead of us.
func TestIdleKSKIsNoFinishedRollOver(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		idle, idleFiles := bindKey(257, "Created: 19990101000000\n")
		entry, data := must(generate(example, dns.ECDSAP256SHA256, nil)), must(generate(example, dns.ECDSAP256SHA256, nil))
		data.Flags = dns.ZONE
		theirs, _, err := dnssec.Sign(t.Context(), dnssec.Request{
			Zone: parseZone(example, exampleFile), Afresh: true, Now: time.Now(),
			Keys: &dnssec.Keys{
				DNSKEY: [][]byte{idle.rdata(), entry.rdata(), data.rdata()}, TTL: keyTTL,
				Entry: []dnssec.Key{{DNSKEY: entry.rdata(), Signer: entry.private}},
				Data:  dnssec.Key{DNSKEY: data.rdata(), Signer: data.private},
			},
		})
		n.secondary, n.registry = must(theirs, err), false
		n.ds = []dns.RR{entry.record(example).ToDS(dns.SHA256)}
		m := n.newMachine(on)
		m.restore(backupOf(idleFiles, entry.files(), data.files()), "*")
		m.zoneFiles[example] = strings.Replace(exampleFile, "198.51.100.1", "198.51.100.2", 1)
		m.start()
		n.pass(time.Hour)
		if got := m.problems(); strings.Contains(got, "withheld") {
			t.Fatalf("problems = %s, want no withheld transfer", got)
		}
		recovers(t, n)
	})
}

// The zone left DNSSEC and got a new key after the backup, so a DS for the restored key would break it.
func TestRestoreOffersNoDSAfterTheZoneHasLeft(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ leaving, cutOff bool }{
		"secure, silent secondary":  {},
		"secure, cut off":           {cutOff: true},
		"leaving, silent secondary": {leaving: true},
		"leaving, cut off":          {leaving: true, cutOff: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *internet) {
				m := n.secure()
				m.stop()
				old := m.backup()
				m.start()
				m.reload(off)
				must(m.Off(example, false))
				if n.pass(2 * time.Hour); tt.leaving {
					m.stop()
					old = m.backup()
					m.start()
				}
				n.reach(control.KeysOff)
				m.reload(on)
				n.pass(time.Hour)
				m.stop()

				n.silent[resolverAddr], n.silent[secondaryAddr] = tt.cutOff, true
				m = n.newMachine(on)
				m.restore(old, "*")
				m.start()
				n.overtake()
				if tt.cutOff {
					n.locked(func() { clear(n.silent) })
					time.Sleep(maxPause)
				}
				if n.pass(time.Hour); len(n.ds) > 0 {
					t.Errorf("the parent's DS = %v, want none while caches hold answers with the newer key", n.ds)
				}
			})
		})
	}
}

// A silent server is no reason to take back a DS that the parent has yet to add.
func TestRestartKeepsOfferingTheFirstDS(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		n.registry = false
		m := n.newMachine(on)
		m.start()
		n.reach(control.KeysAwaitingDS)
		m.stop()
		n.silent[secondaryAddr] = true
		m.start()
		if got := m.status(example).State; got != control.KeysAwaitingDS {
			t.Errorf("state after a restart = %s, want %s", got, control.KeysAwaitingDS)
		}
	})
}

// excuseRemovedDS expires a DS that only caches still hold, if the restarted primary has other keys and no sign of that DS:
// its disk is lost, the parent answers without a DS, and the secondary is silent. The resolver may show the former keys,
// but so it does when a zone moves here without a DS, which must not be refused. See "No wrong keys" in dnssec.md.
func (n *internet) excuseRemovedDS(disaster string) {
	served := n.primary.serving(example)
	n.mu.Lock()
	defer n.mu.Unlock()
	diskLost := strings.Contains(disaster, "disk")
	onlyParentAnswers := !n.silent[resolverAddr] && n.silent[secondaryAddr]
	otherKeys := served != nil && !sameSet(keysOf(served), keysOf(n.secondary))
	if diskLost && onlyParentAnswers && len(n.ds) == 0 && otherKeys {
		for _, c := range n.live(dns.TypeDS) {
			c.until = n.now()
		}
	}
}
