package transfers

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// pace is the number of changes between waits for the secondary. Knot sends NOTIFY only once per
// second.
var pace = map[harness.Kind]int{harness.BIND: 5, harness.NSD: 5, harness.Knot: 20}

// Random changes on BIND, Knot and NSD reach a geodns secondary and a second one chained to it,
// by IXFR after the initial transfer. BIND and Knot get dynamic updates; NSD gets zone file edits.
func TestPrimaries(t *testing.T) {
	t.Parallel()
	for host, kind := range []harness.Kind{bindHost: harness.BIND, 1: harness.NSD, 2: harness.Knot} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			n, r := newNetwork(t), suite.Rand(t, 0)
			m := newModel(r, "example.org.")
			main := n.peer(kind, host, role{zones: map[string]string{"example.org": m.text(1)}, tell: []int{5}})
			first := n.geodns(5, setup{secondary: map[string][]int{"example.org": {host}}, notify: []int{6}})
			second := n.geodns(6, setup{secondary: map[string][]int{"example.org": {5}}})
			reaches(t, main, m.zone, 1)
			reaches(t, first, m.zone, 1)
			reaches(t, second, m.zone, 1)
			serial := uint32(1)
			// Each wait for the secondary ends a transfer, and five of those must be incremental.
			for i := range suite.Count(t, max(60, 6*pace[kind]), 200) {
				steps := m.change()
				if kind != harness.NSD {
					sent(t, main, update(m.zone, steps))
					serial = serialOf(main.at(), m.zone)
				} else {
					// Asking NSD could return the previous serial, since its old process answers for a while.
					serial++
					write(t, m.text(serial), main.Dir, "example.org.zone")
					main.Signal(syscall.SIGHUP)
					until(t, "NSD serves the changed file", func() bool { return serialOf(main.at(), m.zone) == serial }, main.log)
				}
				// All three send the full zone if the changes would be larger.
				if i%pace[kind] == 0 {
					reaches(t, first, m.zone, serial)
				}
			}
			has(t, main, m.zone, m.content())
			for _, s := range []*server{first, second} {
				reaches(t, s, m.zone, serial)
				if c := has(t, s, m.zone, m.content()); c != nil && c.serial != serial {
					t.Errorf("the geodns at %s has serial %d, not %d", s.addr(), c.serial, serial)
				}
				var whole, steps int
				until(t, "5 incremental transfers are logged", func() bool {
					whole, steps = fetched(t, s)
					return steps >= 5
				}, s.log)
				t.Logf("to the geodns at %s: %d times whole, %d times as changes", s.addr(), whole, steps)
				// NSD 4.6 sometimes computes a wrong diff between two files, which forces a full
				// transfer.
				if (whole != 1 && kind != harness.NSD) || steps < 5 {
					t.Errorf("got %d full and %d incremental transfers, want 1 and at least 5:\n%s", whole, steps, s.log())
				}
			}
		})
	}
}

// fetched counts the incoming transfers in a geodns log.
func fetched(t *testing.T, s *server) (whole, changes int) {
	t.Helper()
	for line := range lines(t, s) {
		if line["msg"] != "zone transferred" {
			continue
		}
		switch strings.ToUpper(fmt.Sprint(line["kind"])) {
		case "AXFR":
			whole++
		case "IXFR":
			changes++
		default:
			t.Errorf("the log has a transfer of an unknown kind: %v", line)
		}
	}
	return whole, changes
}
