package keymgr

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/tests/harness/suite"
)

const resolverAddr, secondaryAddr = "192.0.2.53", "192.0.2.2"

// backup is a copy of a machine's files, by path below its home.
type backup map[string][]byte

func (m *machine) backup() backup {
	b := backup{}
	for _, path := range append(m.keyFiles("K*"), filepath.Join(m.home, "geodns.db")) {
		b[must(filepath.Rel(m.home, path))] = must(os.ReadFile(path))
	}
	return b
}

// restore writes the files of a backup that match a pattern.
func (m *machine) restore(b backup, pattern string) {
	must(0, os.MkdirAll(filepath.Join(m.home, "keys"), 0o700))
	for name, data := range b {
		if must(filepath.Match(pattern, filepath.Base(name))) {
			must(0, os.WriteFile(filepath.Join(m.home, name), data, 0o600))
		}
	}
}

// overtake raises the primary's serial above the secondary's, as package primary does after a lost store.
func (n *internet) overtake() {
	synctest.Wait()
	_ = n.primary.Publisher.Edit(zonefile.Apex(example), publish.KindSerial, func(cur *zone.Zone) []publish.Version {
		if n.secondary == nil || wire.NewerSerial(cur.Serial(), n.secondary.Serial()) {
			return nil
		}
		z, c, err := publish.WithSerial(cur, n.secondary.Serial()+1)
		return []publish.Version{{Zone: must(z, err), Changes: c}}
	}) // it fails while the zone is blocked
}

// disasters replace a stopped primary. old is an earlier backup, or the current one.
var disasters = []struct {
	name   string
	strike func(n *internet, m *machine, old backup)
}{
	{"restart", func(*internet, *machine, backup) {}},
	{"lost disk", func(n *internet, _ *machine, _ backup) { n.newMachine(on) }},
	{"lost store", func(_ *internet, m *machine, _ backup) { m.remove(filepath.Join(m.home, "geodns.db")) }},
	{"lost keys", func(_ *internet, m *machine, _ backup) { m.remove(filepath.Join(m.home, "keys")) }},
	{"lost state", func(_ *internet, m *machine, _ backup) { m.remove(m.keyFiles("*.json")...) }},
	{"restored keys", func(_ *internet, m *machine, old backup) {
		m.remove(filepath.Join(m.home, "keys"))
		m.restore(old, "K*")
	}},
	{"restored store", func(_ *internet, m *machine, old backup) { m.restore(old, "geodns.db") }},
	{"lost disk, restored keys", func(n *internet, _ *machine, old backup) { n.newMachine(on).restore(old, "K*") }},
	{"lost disk, restored key files", func(n *internet, _ *machine, old backup) { n.newMachine(on).restore(old, "K*+0*") }},
	{"restored disk", func(n *internet, _ *machine, old backup) { n.newMachine(on).restore(old, "*") }},
	{"promotion", func(n *internet, _ *machine, old backup) {
		m := n.newMachine(asSecondary)
		m.start()
		m.copy(n.secondary)
		m.stop()
		m.restore(old, "K*+0*")
	}},
}

// TestDisasters plays losses, restores, restarts and promotions in random key states, with and without
// answers from the resolver and the secondary. No validator may reject the zone, and the commands that
// the status names must repair it.
func TestDisasters(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	for seed := range suite.Seeds(t, suite.Count(t, 4, 4)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			simulate(t, func(t *testing.T, n *internet) { playDisasters(t, n, seed) })
		})
	}
}

func playDisasters(t *testing.T, n *internet, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 44))
	n.recursive = true
	n.newMachine(on).start()
	var old backup
	var taken time.Time
	for round := range uint64(6) {
		m := n.primary
		if n.pass(time.Hour); round > 0 && r.IntN(4) > 0 {
			// Commands are refused unless the zone is at rest.
			_, _ = m.RollAlgorithm(example, []string{"", "ed25519", "ecdsap256sha256"}[r.IntN(3)])
		} else if round > 0 && m.state(example).Phase == control.KeysSecure {
			m.reload(off)
			must(m.Off(example, false))
		}
		if n.pass([]time.Duration{
			time.Hour, 15 * time.Hour, 30 * time.Hour, 66 * time.Hour,
			5 * day,
		}[r.IntN(5)]); !m.serving(example).Signed() {
			m.reload(on)
			n.pass(time.Hour)
		}
		exported, phase := must(m.Export(example)), m.state(example).Phase
		m.stop()
		if old == nil || r.IntN(4) == 0 || time.Since(taken) > 12*day { // older signatures would have expired
			old, taken = m.backup(), time.Now()
		}
		d := disasters[(seed*6+round)%uint64(len(disasters))]
		d.strike(n, m, old)
		// A server that gets no answers signs as best it can, and can only protect its secondaries.
		n.locked(func() { n.silent[resolverAddr], n.silent[secondaryAddr] = r.IntN(3) == 0, r.IntN(3) == 0 })
		n.cutOff = n.silent[resolverAddr] && n.silent[secondaryAddr]
		n.stalled = n.cutOff && (d.name == "restored disk" || d.name == "promotion")
		t.Logf("%s in %s, backup of %v ago, silent %v", d.name, phase, time.Since(taken), n.silent)
		m = n.primary
		m.text = on + "transfer: {notify: [\"" + secondaryAddr + ":53\"]}\n" // its name needs the resolver
		m.start()
		n.overtake()
		n.excuseRemovedDS(d.name)
		n.pass(time.Duration(1+r.IntN(20)) * time.Hour)

		n.locked(func() { clear(n.silent) })
		time.Sleep(maxPause)
		n.cutOff, n.stalled = false, false
		n.overtake()
		n.observe()
		if s := m.status(example); s.State == control.KeysBlocked || strings.Contains(m.problems(), "withheld") {
			t.Log(s.Problems)
			contains(t, s.Problems, "import")
			must(m.Import(control.ImportRequest{Files: exported}))
			n.overtake()
		}
		mark := fmt.Sprintf("198.51.100.%d", 10+round)
		m.zoneFiles[example] = strings.Replace(exampleFile, "198.51.100.1", mark, 1)
		m.load()
		n.pass(time.Hour)
		if got := fmt.Sprint(records(n.secondary, "www."+example, 1)); !strings.Contains(got, mark) || n.bogus != "" {
			t.Fatalf("an hour after the last edit: %s; status %+v", cmp.Or(n.bogus, "the secondary does not follow"), m.status(example))
		}
	}
	n.reach(control.KeysSecure)
	n.pass(2 * day)
	contains(t, n.primary.status(example).State, "secure")
}
