package keymgr

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
)

func TestMistypedDS(t *testing.T) {
	t.Parallel()
	for name, slip := range map[string]func(*dns.DS){
		"digest":    func(ds *dns.DS) { ds.Digest = strings.Repeat("0", len(ds.Digest)) },
		"algorithm": func(ds *dns.DS) { ds.Algorithm = dns.RSASHA256 },
		"tag":       func(ds *dns.DS) { ds.KeyTag++ },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *internet) {
				m := n.secure()
				n.locked(func() {
					ds := *n.ds[0].(*dns.DS)
					slip(&ds)
					n.ds[0] = &ds
				})
				contains(t, must(m.Signing(example)).Problems, "has a wrong "+name, "replace it with the output of geodns dnssec ds")
			})
		})
	}
}

func TestSharedProblemIsOneWarning(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.newMachine(`zone: {"*": {dnssec: on}}` + "\n")
		for _, label := range strings.Fields("a b c d e f") {
			m.zoneFiles[label+".test."] = strings.ReplaceAll(exampleFile, example, label+".test.")
		}
		must(0, os.WriteFile(filepath.Join(m.home, "keys"), nil, 0o600))
		m.start()
		if got := m.Warnings(); len(got) != 1 || !strings.Contains(got[0], "the same for 7 zones") {
			t.Errorf("got the warnings %q, want one for all zones", got)
		}
	})
}

func TestReloadChecksKeyFiles(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		time.Sleep(2 * time.Hour)
		file := m.keyFiles("*.private")[0]
		must(0, os.Rename(file, file+".away"))
		m.Reconfigure()
		contains(t, m.Warnings(), "a restart would stop signing")
		must(0, os.Rename(file+".away", file))
		m.Reconfigure()
		if warnings := m.Warnings(); len(warnings) > 0 {
			t.Errorf("after the repair: %q", warnings)
		}
	})
}

func TestNewDSSubmittedEarly(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		must(m.Roll(example))
		n.pass(time.Minute)
		status := m.status(example)
		contains(t, status.State, string(control.KeysRollPublish))
		contains(t, status.Todo, "geodns dnssec export", "leave the DS")
		s := m.state(example)
		ds := s.with(func(k key) bool { return k.Role == next })[0].record(example).ToDS(dns.SHA256)
		n.locked(func() { n.ds = append(n.ds, ds) })
		if problems := must(m.Signing(example)).Problems; len(problems) > 0 {
			t.Errorf("with both DS records: %q", problems)
		}
		n.locked(func() { n.ds = []dns.RR{ds} })
		contains(t, must(m.Signing(example)).Problems, "only the new key's DS")
	})
}

// A zone that could not be signed raises no alarm once it has been removed.
func TestRemovedWhileBlocked(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		m.stop()
		m.remove(m.keyFiles("K*.private")...)
		m.start()
		contains(t, m.problems(), "cannot sign")
		m.Publisher.Publish([]publish.Change{{Apex: zonefile.Apex(example)}})
		must(m.Off(example, true))
		if sum, warnings := m.Summary(); sum != nil {
			t.Errorf("Summary after off --force of a removed zone = %+v, %v; want none", sum, warnings)
		}
	})
}
