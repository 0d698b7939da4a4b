package keymgr

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/tests/harness/suite"
)

// move is a zone on its way here from a signer that keeps its key. The model's secondary stands for that
// signer's servers until the NS records change.
type move struct {
	*internet
	theirs *pair
}

// begin imports the keys that the other signer publishes.
func (v move) begin() {
	file := control.KeyFile{Name: "dig"}
	for _, p := range keysOf(v.secondary) {
		file.Text += p.record(example).String() + "\n"
	}
	if _, err := v.primary.Import(control.ImportRequest{OtherSigner: true, Files: []control.KeyFile{file}}); err != nil {
		v.t.Fatal(err)
	}
}

// offer gives our key to the parent and the other signer.
func (v move) offer() {
	s := must(v.primary.DS(example, false))
	ours, _, _ := publicIn(must(dns.NewRR(s.DNSKEY[0])).(*dns.DNSKEY))
	if !slices.Contains(keysOf(v.secondary), ours) {
		former := slices.DeleteFunc(keysOf(v.secondary), func(p public) bool { return p == v.theirs.public })
		v.locked(func() {
			v.ds, v.secondary = append(v.ds, must(dns.NewRR(s.DS[0]))), signElsewhere(v.theirs, append(former, ours)...)
		})
	}
}

// changeServers delegates the zone to our secondary.
func (v move) changeServers() {
	v.stalled = false
	v.overtake()
	v.pass(3 * day)
}

// keepOurDS removes the DS records of the other signer, and of lost keys.
func (v move) keepOurDS() {
	ours := slices.DeleteFunc(keysOf(v.secondary), func(p public) bool { return !signedBy(v.secondary, wire.TypeDNSKEY, p) })
	v.locked(func() {
		v.ds = slices.DeleteFunc(v.ds, func(ds dns.RR) bool {
			return !slices.ContainsFunc(ours, func(p public) bool { return p.tag() == ds.(*dns.DS).KeyTag })
		})
	})
}

// TestDisastersDuringAMove plays disasters in move-ds, and in move-ns before and after the NS records change.
func TestDisastersDuringAMove(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	for stage, name := range []string{"move-ds", "move-ns", "move-ns, delegated"} {
		for i, d := range disasters {
			t.Run(name+"/"+d.name, func(t *testing.T) {
				suite.Extra.Case(t, slices.Contains([]string{"lost disk", "restored disk", "promotion"}, d.name))
				simulate(t, func(t *testing.T, n *internet) { playMove(t, n, stage, i) })
			})
		}
	}
}

func playMove(t *testing.T, n *internet, stage, disaster int) {
	r := rand.New(rand.NewPCG(uint64(stage), uint64(disaster)))
	v := move{n, must(generate(example, dns.ECDSAP256SHA256, nil))}
	n.secondary, n.recursive, n.registry, n.stalled = signElsewhere(v.theirs), true, false, true
	n.delegate(n.secondary)
	m := n.newMachine(on)
	m.start()
	v.begin()
	m.stop()
	old := m.backup()
	m.start()
	n.pass(2 * time.Hour)
	v.offer()
	n.pass(2 * time.Hour)
	var exported []control.KeyFile
	if stage > 0 {
		n.reach(control.KeysMoveNS)
		n.pass(time.Hour)
		exported = must(m.Export(example))
	}
	if stage > 1 {
		v.changeServers()
	}
	contains(t, m.state(example).Phase, []string{"move-ds", "move-ns"}[min(stage, 1)])
	m.stop()
	disasters[disaster].strike(n, m, old)
	silent := []string{"", resolverAddr, secondaryAddr}[r.IntN(3)]
	n.locked(func() { n.silent[silent] = true })
	m = n.primary
	m.text = on + "transfer: {notify: [\"" + secondaryAddr + ":53\"]}\n"
	m.zoneFiles[example] = strings.Replace(exampleFile, "198.51.100.1", "198.51.100.2", 1)
	m.start()
	n.pass(2 * time.Hour)
	n.locked(func() { clear(n.silent) })
	time.Sleep(maxPause)

	// The operator does what the status and the manual say.
	for range 8 {
		n.overtake()
		n.observe()
		s := m.status(example)
		t.Logf("silent %q; %s waits for %q: %q %s", silent, s.State, s.WaitsFor, s.Problems, n.bogus)
		switch {
		case s.State == control.KeysSecure && !n.stalled && len(n.ds) == 1:
			recovers(t, n)
			return
		case s.State == control.KeysBlocked && stage == 0:
			v.begin()
		case s.State == control.KeysBlocked:
			contains(t, s.Problems, "import")
			_, err := m.Import(control.ImportRequest{Files: exported})
			if err != nil && n.stalled {
				contains(t, err, "repeat import --other-signer")
				v.begin()
				continue
			} else if err != nil {
				contains(t, err, "use --force")
				_, err = m.Import(control.ImportRequest{Files: exported, Force: true})
			}
			if err != nil {
				t.Fatal(err)
			}
		case s.State == control.KeysMoveDS:
			v.offer()
			n.pass(2 * day)
		case n.stalled:
			v.changeServers()
		default:
			contains(t, fmt.Sprint(records(n.secondary, "www."+example, dns.TypeA)), "198.51.100.2")
			v.keepOurDS()
			n.pass(3 * day)
		}
	}
	t.Errorf("the move is stuck: %+v", m.status(example))
}
