package keymgr

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

var rollPhases = []control.KeyPhase{control.KeysRollPublish, control.KeysRollDS, control.KeysRollSign}

func staysSecure(t *testing.T, n *internet) {
	t.Helper()
	if !n.insecure.IsZero() {
		t.Errorf("the zone was insecure at %v", n.insecure)
	}
	if s := n.primary.status(example); s.State != control.KeysSecure || len(s.Problems) > 0 || !slices.Equal(s.DS, s.ParentDS) {
		t.Errorf("status = %+v, want secure without problems, and our DS at the parent", s)
	}
}

func TestAYearWithTwoRollOvers(t *testing.T) {
	suite.Slow(t)
	suite.Extra.Only(t)
	t.Parallel()
	playTwoRollOvers(t, 180)
}

func TestTwoRollOvers(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	playTwoRollOvers(t, 30)
}

// playTwoRollOvers signs a zone, rolls its key after each of two periods of days, and signs it anew with another algorithm.
func playTwoRollOvers(t *testing.T, days uint32) {
	simulate(t, func(t *testing.T, n *internet) {
		m := n.newMachine(off)
		m.start()
		n.pass(day)
		m.reload(on)
		if took := n.reach(control.KeysSecure); took < 13*time.Hour || took > 14*time.Hour {
			t.Errorf("secure after %v, with a greatest TTL of 12 h", took)
		}
		n.pass(2 * day)
		n.insecure = time.Time{}
		seen := keysOf(m.serving(example))
		for range 2 {
			serial := m.serving(example).Serial()
			if n.pass(time.Duration(days) * day); m.serving(example).Serial() < serial+days/10 {
				t.Errorf("only %d versions in %d days", m.serving(example).Serial()-serial, days)
			}
			must(m.Roll(example))
			for _, p := range rollPhases {
				n.reach(p)
				m.restart()
			}
			n.reach(control.KeysSecure)
			n.pass(2 * day)
			now := keysOf(m.serving(example))
			if len(now) != 1 || slices.Contains(seen, now[0]) {
				t.Errorf("keys %s after %s", tagsText(now), tagsText(seen))
			}
			seen = append(seen, now...)
		}
		staysSecure(t, n)
		if files, retired := m.keyFiles("K*"), m.keyFiles("retired/K*"); len(files) != 3 || len(retired) != 4 {
			t.Errorf("two roll-overs left the files %v and the retired files %v, want 3 and 4", files, retired)
		}

		m.reload(off)
		must(m.Off(example, false))
		n.reach(control.KeysOff)
		if n.pass(2 * day); m.serving(example).Signed() || len(n.ds) > 0 {
			t.Error("the zone is still signed")
		}
		m.reload("zone: {\"*\": {dnssec: {algorithm: ed25519}}}\n")
		n.reach(control.KeysSecure)
		n.pass(day)
		contains(t, m.status(example).Keys, "ed25519")
	})
}

// The model must notice if any one wait is skipped.
func TestPlantedSkippedWait(t *testing.T) {
	t.Parallel()
	for _, skipped := range append([]control.KeyPhase{control.KeysPublishing, control.KeysLeaving}, rollPhases...) {
		synctest.Test(t, func(t *testing.T) {
			n := newInternet(t)
			switch skipped {
			case control.KeysPublishing:
				n.newMachine(off).start()
				n.observe()
				n.primary.reload(on)
			case control.KeysLeaving:
				n.secure().reload(off)
				must(n.primary.Off(example, false))
			default:
				must(n.secure().Roll(example))
			}
			n.reach(skipped)
			n.observe()
			if m := n.primary; m.status(example).Until.IsZero() || n.bogus != "" {
				t.Fatalf("%s: not waiting, or bogus before the fault: %+v %s", skipped, m.status(example), n.bogus)
			}
			n.primary.mu.Lock()
			n.primary.zones.byName[zonefile.Apex(example)].state.Waited = 100 * day
			n.primary.mu.Unlock()
			n.primary.status(example)
			if n.pass(time.Hour); n.bogus == "" {
				t.Errorf("skipping the wait of %s went unnoticed", skipped)
			}
		})
	}
}

func TestWaitsCountFromTheLastNameServer(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.newMachine(off)
		m.start()
		n.observe()
		hold := func(p control.KeyPhase, why string) {
			t.Helper()
			n.pass(day)
			if s := m.status(example); s.State != p || !s.Until.IsZero() {
				t.Errorf("status while a name server lags = %+v, want %s with no wait running", s, p)
			}
			contains(t, m.problems(), "ns2.example.net. (192.0.2.2)", why)
			contains(t, errorOf(m.Confirm(example)), "own check")
			n.stalled = false
		}
		n.stalled = true
		m.reload(on)
		contains(t, errorOf(m.DS(example, false)), "a DS could break")
		hold(control.KeysPublishing, "does not have the new keys")
		n.reach(control.KeysSecure)
		n.stalled = true
		must(m.Roll(example))
		hold(control.KeysRollPublish, "does not have the new keys")
		n.reach(control.KeysRollDS)
		n.pass(2 * day)
		n.stalled = true
		hold(control.KeysRollSign, "does not have serial")
		n.reach(control.KeysSecure)
	})
}

func TestSlowRegistrar(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		n.registry = false
		must(m.Roll(example))
		n.reach(control.KeysRollDS)
		contains(t, errorOf(m.Roll(example)), "must finish first")
		fresh := must(dns.NewRR(must(m.DS(example, false)).DS[0]))
		for _, ds := range [][]dns.RR{n.ds, {n.ds[0], fresh}} {
			n.locked(func() { n.ds = ds })
			n.pass(4 * day)
			if s := m.status(example); s.State != control.KeysRollDS || len(s.Problems) > 0 {
				t.Errorf("status while the registrar lags = %+v, want roll-ds without problems", s)
			}
		}
		n.locked(func() { n.ds = []dns.RR{fresh} })
		n.reach(control.KeysSecure)
		staysSecure(t, n)
	})
}

// A TTL that was lowered still counts, since caches hold the old one.
func TestLoweredTTL(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.newMachine(off)
		m.start()
		n.observe()
		m.stop()
		m.text, m.zoneFiles[example] = on, strings.Replace(exampleFile, "43200", "60", 1)
		m.start()
		n.reach(control.KeysSecure)
		n.pass(day)
	})
}

const asSecondary = "secondary: [{zone: example.org, primaries: [\"192.0.2.9:53\"]}]\n"

func TestPromotedSecondary(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	for _, lostIn := range append([]control.KeyPhase{control.KeysSecure}, rollPhases...) {
		simulate(t, func(t *testing.T, n *internet) {
			first := n.secure()
			if lostIn != control.KeysSecure {
				must(first.Roll(example))
			}
			backup := must(first.Export(example))
			n.reach(lostIn)
			n.observe()
			first.stop()

			m := n.newMachine(asSecondary)
			m.start()
			m.copy(n.secondary)
			if s := must(m.Import(control.ImportRequest{Files: backup})); s.State != control.KeysStandby || len(s.Problems) > 0 {
				t.Errorf("status after an import on a secondary = %+v, want standby without problems", s)
			}
			contains(t, errorOf(m.Roll(example)), "secondary zone")
			n.pass(5 * day)
			m.text = on
			m.restart()
			m.edit("198.51.100.1", "198.51.100.2")
			if took := n.reach(control.KeysSecure); lostIn == control.KeysSecure && took > time.Hour {
				t.Errorf("a zone that keeps its key was not secure for %v", took)
			}
			n.pass(day)
			contains(t, records(n.secondary, "www."+example, dns.TypeA), "198.51.100.2")
			staysSecure(t, n)
		})
	}
}

func TestRollbackAndOlderStore(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		then := m.serving(example)
		m.stop()
		path := filepath.Join(m.home, "geodns.db")
		backup := must(os.ReadFile(path))
		m.start()
		m.edit("198.51.100.1", "198.51.100.2")
		must(m.Roll(example))
		n.reach(control.KeysSecure)
		n.pass(2 * day)

		err := m.Publisher.Edit(zonefile.Apex(example), publish.KindRollback, func(cur *zone.Zone) []publish.Version {
			z, c, err := publish.Rollback(cur, zone.Diff(cur, then))
			return []publish.Version{{Zone: must(z, err), Changes: c}}
		})
		n.pass(2 * day)
		contains(t, records(must(n.secondary, err), "www."+example, dns.TypeA), "198.51.100.1")

		m.stop()
		must(0, os.WriteFile(path, backup, 0o600))
		m.start()
		n.pass(3 * day)
		staysSecure(t, n)
	})
}

// Each bubble starts at the same time, so sleeping sets the machine's clock to any value.
func TestWrongClock(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	for _, skew := range []time.Duration{400 * day, -3 * day} {
		n, home := newInternet(t), tempDir(t)
		var stopped time.Time
		run := func(skew time.Duration, f func(*testing.T, *machine)) {
			synctest.Test(t, func(t *testing.T) {
				n.t, n.skew = t, skew
				time.Sleep(max(0, time.Until(stopped.Add(skew))))
				m := n.newMachine(on)
				m.home = home
				m.start()
				f(t, m)
				stopped = n.now()
			})
		}
		run(0, func(_ *testing.T, m *machine) {
			n.reach(control.KeysSecure)
			n.pass(5 * day)
			n.insecure = time.Time{}
			must(m.Roll(example))
			n.reach(control.KeysRollDS)
			n.pass(time.Hour)
		})
		run(skew, func(t *testing.T, m *machine) {
			serial := n.secondary.Serial()
			m.edit("198.51.100.1", "198.51.100.2")
			n.pass(day)
			if s := m.status(example); m.state(example).Phase != control.KeysRollDS || m.serving(example).Serial() != serial {
				t.Errorf("serial %d after %d: %+v", m.serving(example).Serial(), serial, s)
			}
			contains(t, m.problems(), "the clock may be wrong", "geodns dnssec resign")
		})
		run(0, func(t *testing.T, _ *machine) {
			n.reach(control.KeysSecure)
			n.pass(2 * day)
			if staysSecure(t, n); n.bogus != "" {
				t.Errorf("the validator rejected the zone: %s", n.bogus)
			}
		})
	}
}

// bindZone returns the key files and the signed zone that BIND's tools make, with one more ZSK that is
// published but inactive. The simulated clock starts in 2000.
func bindZone(t *testing.T, algorithm string, signArgs ...string) (files []control.KeyFile, signed string) {
	dir := t.TempDir()
	run := func(args ...string) {
		needs.Programs(t, args[0])
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("command %v failed: %v\n%s", args, err, out)
		}
	}
	text := exampleFile
	for _, role := range [][]string{{"-f", "KSK"}, {}, {"-I", "19991202"}} {
		run(slices.Concat([]string{"dnssec-keygen", "-q", "-a", algorithm, "-P", "19991201", "-A", "19991201"}, role, []string{example})...)
	}
	must(0, os.WriteFile(filepath.Join(dir, "zone"), []byte(text), 0o600))
	run(slices.Concat([]string{"dnssec-signzone", "-S", "-P", "-s", "19991231000000", "-e", "20000120000000", "-o", example}, signArgs, []string{"zone"})...)
	for _, path := range must(filepath.Glob(filepath.Join(dir, "K*"))) {
		files = append(files, control.KeyFile{Name: filepath.Base(path), Text: string(must(os.ReadFile(path)))})
	}
	return files, string(must(os.ReadFile(filepath.Join(dir, "zone.signed"))))
}

// delegate gives the parent a DS for each key-signing key of z.
func (n *internet) delegate(z *zone.Zone) {
	for _, p := range keysOf(z) {
		if p.entry() {
			n.locked(func() { n.ds = append(n.ds, p.record(example).ToDS(dns.SHA256)) })
		}
	}
}

func TestMoveFromBIND(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		algorithm string
		args      []string
		move      func(m *machine, signed string, files []control.KeyFile)
	}{
		"as its secondary": {"ECDSAP256SHA256", []string{"-3", "-"}, func(m *machine, signed string, files []control.KeyFile) {
			m.text = asSecondary
			m.start()
			m.copy(parseZone(example, signed))
			must(m.Import(control.ImportRequest{Files: files}))
			m.reload(on)
			m.load()
		}},
		"from its signed file, with the KSK only": {"ED25519", nil, func(m *machine, signed string, files []control.KeyFile) {
			m.zoneFiles[example] = signed
			m.start()
			for _, p := range must(parsePairs(files)) {
				if p.entry() {
					must(m.Import(control.ImportRequest{Files: p.files()}))
				}
			}
			m.zoneFiles[example] = exampleFile
			m.reload(on)
			m.load()
		}},
		"by copying the files": {"RSASHA256", nil, func(m *machine, _ string, files []control.KeyFile) {
			must(0, os.Mkdir(filepath.Join(m.home, "keys"), 0o700))
			for _, f := range files {
				must(0, os.WriteFile(filepath.Join(m.home, "keys", f.Name), []byte(f.Text), 0o600))
			}
			m.text, m.zoneFiles[example] = on, strings.Replace(exampleFile, " 1 ", " 2 ", 1)
			m.start()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			files, signed := bindZone(t, tt.algorithm, tt.args...)
			simulate(t, func(t *testing.T, n *internet) {
				n.secondary = parseZone(example, signed)
				n.delegate(n.secondary)
				n.pass(day)
				m := n.newMachine(off)
				tt.move(m, signed, files)
				n.reach(control.KeysSecure)
				n.pass(25 * day) // BIND's signatures have expired
				staysSecure(t, n)
				must(m.Roll(example))
				n.reach(control.KeysSecure)
				n.pass(day)
				if staysSecure(t, n); len(keysOf(n.secondary)) != 1 {
					t.Errorf("status after the move = %+v, want one key on the secondary", m.status(example))
				}
			})
		})
	}
}
