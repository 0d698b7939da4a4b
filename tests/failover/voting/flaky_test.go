package voting

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

// lossy matches every second connection from one site to the node of another.
func (w *world) lossy(from, to int) string {
	return w.blind(from, to) + " tcp flags syn numgen inc mod 2 0"
}

// One server's lossy link removes no node. A node that most sites find flaky leaves every answer, and a failover leaves it too.
func TestFlakyByVote(t *testing.T) {
	w := newWorld(t, 3)
	for site := range 3 {
		w.add(site)
	}
	primary, far := w.servers[0], w.servers[2]
	primary.serve(strings.Replace(w.zone(), "port=80;", "port=80; flaky=4/9/6;", 1))
	w.start()
	w.steady("a lossy link", "www", w.nodesAt(0, 1, 2), func() { w.firewall() }, func() {
		w.firewall(w.lossy(2, 1))
		w.await(far.Name+" finds the node flaky, and is outvoted", func() error {
			status, err := far.status()
			for _, t := range status.Nodes.Targets {
				if t.Address == w.node(1) && t.Flaky != nil && t.Flaky.Outvoted {
					return nil
				}
			}
			return cmp.Or(err, fmt.Errorf("%+v", status.Nodes.Targets))
		})
		w.hold()
	})

	w.awaitFirstStep(primary)
	w.firewall(w.lossy(2, 1), w.lossy(0, 1))
	w.awaitAnswer("www", w.nodesAt(0, 2))
	w.awaitAnswer("db", w.node(0))
	w.firewall()
	w.awaitAnswer("www", w.nodesAt(0, 1, 2))
}
