package keymgr

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
	"geodns/tests/harness/suite"
)

// keepsLastVersion checks that an edit is refused, and that the zone stays signed with the same keys.
func keepsLastVersion(t *testing.T, n *internet, problem ...string) {
	t.Helper()
	m, was := n.primary, n.secondary
	m.edit("198.51.100.1", "198.51.100.2")
	n.pass(2 * time.Hour)
	if z := m.serving(example); z == nil || z.Serial() != was.Serial() || !sameSet(keysOf(z), keysOf(was)) {
		t.Errorf("the zone has changed: %+v", m.status(example))
	}
	if contains(t, m.problems(), problem...); len(problem) > 0 {
		contains(t, m.status(example).State, "blocked")
	}
}

func recovers(t *testing.T, n *internet) {
	t.Helper()
	n.pass(time.Hour)
	n.reach(control.KeysSecure)
	contains(t, records(n.secondary, "www."+example, dns.TypeA), "198.51.100.2")
	staysSecure(t, n)
}

func TestDamagedKeyDirectory(t *testing.T) {
	t.Parallel()
	other := must(generate(example, dns.ECDSAP256SHA256, nil)).files()[0].Text
	overwrite := func(pattern, text string) func(*machine) {
		return func(m *machine) { must(0, os.WriteFile(m.keyFiles(pattern)[0], []byte(text), 0o600)) }
	}
	for name, tt := range map[string]struct {
		damage  func(*machine)
		problem string
	}{
		"lost":                {func(m *machine) { m.remove(filepath.Join(m.home, "keys")) }, "is not here; run geodns dnssec import with the zone's key files (Kexample.org.+*)"},
		"key deleted":         {func(m *machine) { m.remove(m.keyFiles("*.private")...) }, "no such file"},
		"another private key": {overwrite("*.private", other), "does not belong to the DNSKEY"},
		"empty key":           {overwrite("*.private", ""), "not a private key"},
		"state damaged":       {overwrite("*.json", `{"zone": "example.org.", "state": "secure"}`), "is damaged"},
		"state too new":       {overwrite("*.json", `{"format": 3}`), "newer geodns"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *internet) {
				m := n.secure()
				backup := must(m.Export(example))
				m.stop()
				tt.damage(m)
				files := m.keyFiles("*")
				m.start()
				if keepsLastVersion(t, n, tt.problem); !slices.Equal(files, m.keyFiles("*")) {
					t.Errorf("the start changed the key files from %v to %v, want no change", files, m.keyFiles("*"))
				}
				must(m.Import(control.ImportRequest{Files: backup}))
				recovers(t, n)
			})
		})
	}
}

func TestLostStateIsRebuilt(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		must(m.Roll(example))
		n.reach(control.KeysRollDS)
		m.stop()
		m.remove(m.keyFiles("*.json")...)
		m.start()
		m.edit("198.51.100.1", "198.51.100.2")
		recovers(t, n)
	})
}

func TestKeyDeletedWhileRunning(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		m.remove(filepath.Join(m.home, "keys"))
		n.pass(20 * day)
		contains(t, m.log.String(), "dnssec-problem-found", "a restart would stop signing")
		must(m.Import(control.ImportRequest{Files: must(m.Export(example))}))
		m.restart()
		m.edit("198.51.100.1", "198.51.100.2")
		recovers(t, n)
	})
}

func TestStartingOverWithoutTheKey(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		m.stop()
		m.remove(filepath.Join(m.home, "keys"))
		m.start()
		contains(t, errorOf(m.Off(example, true)), `set "dnssec: off"`)
		m.reload(off)
		keepsLastVersion(t, n, `has no "dnssec: on"`)
		contains(t, errorOf(m.Off(example, false)), "use --force")
		n.registry = false
		n.locked(func() { n.ds = nil })
		n.pass(2 * day)
		if s := must(m.Off(example, true)); s.State != control.KeysOff || len(s.Problems) > 0 || m.serving(example).Signed() {
			t.Errorf("status after off --force = %+v, want an unsigned zone without problems", s)
		}
		n.registry = true
		m.reload(on)
		n.reach(control.KeysSecure)
		n.pass(day)
	})
}

// Without store and keys, only the parent or a secondary shows that the zone was signed.
func TestLostDisk(t *testing.T) {
	t.Parallel()
	for silent, sign := range map[string]string{
		"192.0.2.2":  "the parent's DS names key",
		"192.0.2.53": "name server 192.0.2.2:53 answers with other keys",
	} {
		simulate(t, func(t *testing.T, n *internet) {
			first := n.secure()
			backup := must(first.Export(example))
			first.stop()
			n.silent[silent] = true
			m := n.newMachine(on + "transfer: {notify: [\"192.0.2.2:53\"]}\n")
			m.zoneFiles[example] = strings.NewReplacer(" 1 3600", " 99 3600", "198.51.100.1", "198.51.100.2").Replace(exampleFile)
			m.start()
			if n.pass(2 * time.Hour); m.serving(example) != nil || len(m.keyFiles("*")) > 0 {
				t.Errorf("status after the loss of the disk = %+v, want no zone served and no new key", m.status(example))
			}
			contains(t, m.problems(), sign, "geodns dnssec import")
			n.locked(func() { clear(n.silent) })
			contains(t, errorOf(m.Import(control.ImportRequest{Files: must(generate(example, dns.ED25519, nil)).files()})), "which is not among them")
			must(m.Import(control.ImportRequest{Files: backup}))
			recovers(t, n)
		})
	}
}

func TestDSWithoutItsKey(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		n.locked(func() { n.ds[0] = must(generate(example, dns.ED25519, nil)).record(example).ToDS(dns.SHA256) })
		time.Sleep(61 * time.Minute)
		sum, problems := m.Summary()
		_, warnings := problem.Lines(problems)
		contains(t, warnings, "the parent's DS names key", "validating resolvers reject it")
		contains(t, sum.Bogus, example)
	})
}

func TestNewKeyLostInRollOver(t *testing.T) {
	t.Parallel()
	for _, lost := range []string{"K*", "K*.private"} {
		simulate(t, func(t *testing.T, n *internet) {
			m := n.secure()
			backup := must(m.Export(example))
			n.registry = false
			must(m.Roll(example))
			n.reach(control.KeysRollDS)
			m.stop()
			m.remove(m.keyFiles(lost)...)
			m.start()
			keepsLastVersion(t, n, "geodns dnssec import")
			contains(t, errorOf(m.DS(example, false)), "cannot sign")
			must(m.Import(control.ImportRequest{Files: backup}))
			recovers(t, n)
		})
	}
}

func TestUnsignedFileBeforeTheSetting(t *testing.T) {
	t.Parallel()
	files, signed := bindZone(t, "ECDSAP256SHA256")
	simulate(t, func(t *testing.T, n *internet) {
		m := n.newMachine(off)
		m.zoneFiles[example] = signed
		m.start()
		n.delegate(m.serving(example))
		n.observe()
		if s := must(m.Import(control.ImportRequest{Files: files})); len(s.Problems) > 0 || !strings.Contains(s.Todo, "dnssec: on") {
			t.Errorf("status after the import = %+v, want no problems, and the advice to set dnssec: on", s)
		}
		m.zoneFiles[example] = exampleFile
		keepsLastVersion(t, n)
		m.reload(on)
		recovers(t, n)
	})
}

func TestSecondaryThatDoesNotFollow(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		n.stalled = true
		expires := records(n.secondary, example, dns.TypeSOA)[1].(*dns.RRSIG).Expiration
		time.Sleep(time.Until(time.Unix(int64(expires), 0)) - 2*day)
		contains(t, m.problems(), "ns2.example.net. (192.0.2.2) has signatures that expire on")
		ahead, _, err := publish.WithSerial(m.serving(example), 100)
		n.locked(func() { n.secondary = must(ahead, err) })
		contains(t, m.problems(), "has serial 100, so it ignores")
	})
}

func TestRemovingTheSetting(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.newMachine(on)
		m.start()
		if warnings := m.reload(off); warnings != "" || m.serving(example).Signed() {
			t.Errorf("a zone without a DS stays signed: %s", warnings)
		}
		m.reload(on)
		n.reach(control.KeysSecure)
		n.pass(2 * day)
		n.insecure = time.Time{}
		contains(t, m.reload(off), "still signed", "geodns dnssec off example.org,")
		m.restart()
		if n.pass(30 * day); !m.HasDS(zonefile.Apex(example)) {
			t.Error("the zone may be removed")
		}

		// A request to remove the DS can be cancelled.
		n.registry = false
		must(m.Off(example, false))
		n.pass(3 * day)
		contains(t, records(n.secondary, example, dns.TypeCDS), "0 0 0 00")
		m.reload(on)
		m.edit("198.51.100.1", "198.51.100.2")
		recovers(t, n)

		// No command is needed if the DS is removed by hand.
		m.reload(off)
		n.locked(func() { n.ds = nil })
		n.reach(control.KeysOff)
		n.pass(day)
	})
}

func TestDSRemovedByMistake(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		n.registry = false
		n.locked(func() { n.ds = nil })
		n.pass(61 * time.Minute)
		contains(t, m.log.String(), "the parent has removed the DS")
	})
}

func TestRemovedZone(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		m.Publisher.Vacate(zonefile.Apex(example)) // as after store corruption
		if got := m.status(example).Todo; strings.Contains(got, "will not return") {
			t.Errorf("a zone that returns SERVFAIL has not moved away: %s", got)
		}
		m.Publisher.Publish([]publish.Change{{Apex: zonefile.Apex(example)}})
		if sum, warnings := m.Summary(); sum != nil || m.problems() != "" {
			t.Errorf("a removed zone has the summary %+v, the warnings %v and the problems %q; want none", sum, warnings, m.problems())
		}
		contains(t, m.status(example).Todo, "the zone is not served here", "dnssec off")
		must(m.Off(example, true))
		if list := m.Signings(); len(list) > 0 || m.HasDS(zonefile.Apex(example)) {
			t.Errorf("Signings after off --force = %+v, want none, and no DS", list)
		}
	})
}

func TestChangedAlgorithm(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		contains(t, m.reload("zone: {example.org: {dnssec: {algorithm: ed25519}}}\n"), "algorithm ed25519 is ignored")
		m.restart()
		must(m.Roll(example))
		n.reach(control.KeysSecure)
		contains(t, m.status(example).Keys, "ecdsap256sha256")
	})
}

func TestPromotionWithoutKeys(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		first := n.secure()
		outdated := must(first.Export(example))
		m := n.newMachine(asSecondary)
		m.start()
		m.copy(n.secondary)
		must(m.Import(control.ImportRequest{Files: outdated}))
		n.primary = first
		must(first.Roll(example))
		n.reach(control.KeysSecure)
		backup := must(first.Export(example))
		first.stop()

		n.primary = m
		m.copy(n.secondary)
		contains(t, m.problems(), "the standby keys lack key")
		m.text = off
		m.restart()
		keepsLastVersion(t, n, `has no "dnssec: on"`)
		m.reload(on)
		keepsLastVersion(t, n, "is not here")
		contains(t, errorOf(m.Import(control.ImportRequest{Files: outdated})), "is not here")
		must(m.Import(control.ImportRequest{Files: backup}))
		recovers(t, n)
	})
}

func TestMoveWithoutKeys(t *testing.T) {
	t.Parallel()
	files, signed := bindZone(t, "ECDSAP256SHA256")
	simulate(t, func(t *testing.T, n *internet) {
		m := n.newMachine(asSecondary)
		m.start()
		m.copy(parseZone(example, signed))
		n.delegate(m.serving(example))
		n.observe()
		m.text = on
		m.restart()
		keepsLastVersion(t, n, "geodns dnssec import")
		for _, p := range must(parsePairs(files)) {
			if !p.entry() {
				contains(t, errorOf(m.Import(control.ImportRequest{Files: p.files()})), "is not here")
			}
		}
		must(m.Import(control.ImportRequest{Files: files}))
		recovers(t, n)
	})
}

func TestTwoPrimaries(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		other := n.newMachine(on)
		other.start()
		n.observe()
		other.stop()
		n.stalled = true
		m := n.newMachine(on)
		m.start()
		if contains(t, m.problems(), "answers with other keys", "geodns dnssec confirm"); m.serving(example) != nil {
			t.Error("the zone is signed with a second key")
		}
		must(m.Confirm(example))
		n.pass(5 * day)
		contains(t, m.problems(), "answers with other keys", "second primary")
		if s := m.status(example); len(s.DS) > 0 || len(n.ds) > 0 {
			t.Errorf("status beside a second primary = %+v, want no DS offered or set", s)
		}
	})
}

func TestUncheckedServers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		n.stalled = true // a server that requests a transfer is asked
		m := n.newMachine(on + "probe-allow: []\n")
		m.start()
		n.pass(2 * day)
		contains(t, m.problems(), "add it to probe-allow", "geodns dnssec confirm example.org")
		if !slices.Equal(n.asked, []string{"192.0.2.53"}) {
			t.Errorf("queries went to %v, want only 192.0.2.53", n.asked)
		}
		n.locked(func() { n.silent["192.0.2.3"], n.stalled = true, false })
		m.reload(on + "transfer: {notify: [\"192.0.2.3:53\"]}\n")
		contains(t, m.problems(), "secondary 192.0.2.3:53 does not answer")

		n.locked(func() { n.silent["192.0.2.53"] = true })
		must(m.Confirm(example))
		if took := n.reach(control.KeysAwaitingDS); took < 13*time.Hour {
			t.Errorf("confirm cut the wait to %v", took)
		}
		n.pass(day)
		contains(t, m.status(example).Todo, "the parent cannot be checked (resolver 192.0.2.53:53: timed out")
		contains(t, must(m.Confirm(example)).State, "secure")
	})
}

func TestParentServedHere(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.newMachine("zone: {\"*\": {dnssec: on}}\n")
		const child = "sub." + example
		m.zoneFiles[child] = "@ 60 SOA ns1.example.org. h 1 3600 600 604800 60\n@ 60 NS ns1.example.org.\n"
		m.start()
		if n.pass(day); len(n.ds) > 0 {
			t.Error("the DS was offered although a child is not delegated")
		}
		contains(t, m.problems(), "zone sub.example.org. is served here but not delegated")
		m.edit("www", "sub NS ns1\nwww")
		follows := func(want control.KeyPhase, records int) {
			t.Helper()
			n.pass(day)
			if s := m.status(child); s.State != want || len(s.DS) != records || !slices.Equal(s.DS, s.ParentDS) && want != control.KeysOff {
				t.Errorf("the child's status = %+v, want %s with %d DS records that the parent has too", s, want, records)
			}
		}
		follows(control.KeysSecure, 1)
		first := m.status(child).DS[0]
		m.edit("www", first+"\nwww")
		m.restart()
		must(m.Roll(child))
		if follows(control.KeysSecure, 1); m.status(child).DS[0] == first {
			t.Error("the DS was not replaced")
		}
		m.reload(on)
		must(m.Off(child, false))
		follows(control.KeysOff, 0)
		m.restart()
		if m.edit("198.51.100.1", "198.51.100.2"); len(records(m.serving(example), child, dns.TypeDS)) > 0 {
			t.Error("the DS from the parent's file is back")
		}

		m.zoneFiles["plain."+example] = m.zoneFiles[child]
		m.edit("www", "plain NS ns1\nplain DS 1 13 9 AB\nwww")
		m.load()
		contains(t, m.problems(), "zone plain.example.org. has a DS but is not signed")
	})
}

// A file in place of the directory stands for a full disk: no write succeeds, even for root.
func TestUnwritableDirectory(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.newMachine(off)
		m.start()
		dir := filepath.Join(m.home, "keys")
		must(0, os.Symlink("missing/keys", dir))
		contains(t, m.reload(on), "cannot write to the key directory")
		m.edit("198.51.100.1", "198.51.100.2")
		n.pass(time.Hour)
		if got := records(n.secondary, "www."+example, dns.TypeA); len(got) != 1 || !strings.HasSuffix(got[0].String(), ".2") {
			t.Errorf("the unsigned zone is not served as before: %v", got)
		}
		m.remove(dir)
		n.reach(control.KeysSecure)
		must(m.Roll(example))

		must(0, os.Rename(dir, dir+".away"))
		must(0, os.WriteFile(dir, nil, 0o600))
		if n.pass(2 * day); m.state(example).Phase != control.KeysRollPublish {
			t.Error("a step was taken without being stored")
		}
		contains(t, m.problems(), "cannot write to the key directory")
		m.remove(dir)
		must(0, os.Rename(dir+".away", dir))
		n.reach(control.KeysSecure)
	})
}

func TestOverdueSignatures(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		n.secure().stop()
		m := n.newMachine(asSecondary)
		m.start()
		m.copy(n.secondary)
		s := m.status(example)
		if s.State != control.KeysElsewhere || s.Overdue || time.Until(s.Expires) < 8*day {
			t.Errorf("status of a new copy = %+v, want it signed elsewhere and valid for 8 days", s)
		}
		time.Sleep(time.Until(s.Expires) - 6*day)
		contains(t, m.problems(), "were not renewed, and expire in 6d", "check the primary")
		time.Sleep(7 * day)
		if s = m.status(example); !s.Bogus {
			t.Errorf("status after the signatures expired = %+v, want bogus", s)
		}
	})
}
