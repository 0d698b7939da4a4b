package voting

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
)

// has returns an error unless the server reports a problem of a peer.
func (s *server) has(peer *server, problem control.FleetProblem) error {
	status, err := s.status()
	if err != nil {
		return err
	}
	return unless(slices.ContainsFunc(status.Fleet.Servers, func(x control.FleetServer) bool {
		return x.Name == peer.Name && slices.Contains(x.Problems, problem)
	}), status.Fleet.Servers)
}

// The link between the primary's site and the active site fails. The third site hears both.
func TestBrokenLink(t *testing.T) {
	w := newTrio(t)
	primary, active := w.servers[0], w.servers[1]
	link := []string{"iifname " + w.link(0) + " oifname " + w.link(1), "iifname " + w.link(1) + " oifname " + w.link(0)}
	w.steady("a broken link", "db", w.node(1), func() {
		w.firewall()
		w.awaitFirstStep(primary)
	}, func() {
		w.firewall(link...)
		w.await("both ends are relayed", func() error {
			return cmp.Or(primary.has(active, control.FleetRelayed), active.has(primary, control.FleetRelayed))
		})
		w.awaitOverruled(primary, 1)
		w.awaitOverruled(active, 0)
		w.hold()
	})
	w.awaitAnswer("www", w.nodesAt(0, 1, 2))
	w.must(w.nodes[1].Close())
	w.awaitAnswer("db", w.node(0), primary, w.servers[2])
}

// With two sites, a blind primary is in a tie. It drops the node from its own answers, but moves the manual
// failover only when the other site agrees.
func TestTieMovesNoSharedFailover(t *testing.T) {
	w := newWorld(t, 2)
	primary := w.add(0)
	w.add(1)
	w.start()
	w.steady("a tie", "db", w.node(1), func() {
		w.firewall()
		w.awaitAnswer("www", w.nodesAt(0, 1))
		w.awaitFirstStep(primary)
	}, func() {
		w.firewall(w.blind(0, 1))
		w.awaitAnswer("www", w.node(0), primary)
		// The other step passes more probes meanwhile, which is all that a move would wait for.
		since := time.Now()
		w.await("the other step is probed again", func() error {
			status, err := primary.status()
			return cmp.Or(err, unless(slices.ContainsFunc(status.Nodes.Targets, func(x control.Target) bool {
				return x.Address == w.node(0) && x.At.Sub(since) > heardFor
			}), status.Nodes.Targets))
		})
	})
	w.must(w.nodes[1].Close())
	w.awaitAnswer("db", w.node(0))
}

// A server whose fleet address is on an interface that comes up later answers, upgrades, and then joins.
func TestLateAddress(t *testing.T) {
	w := newWorld(t, 2)
	w.add(0).start()
	late, address := w.add(1), w.prefix(1)+".99"
	late.serve(w.zone())
	late.start("--fleet-address", address)
	w.awaitAnswer("www", w.nodesAt(0, 1))
	warns := func(want bool) error {
		status, err := late.status()
		return cmp.Or(err, unless(strings.Contains(strings.Join(status.Warnings, ""), "cannot open fleet.listen") == want, status.Warnings))
	}
	w.must(late.run("upgrade"))
	w.await("the status warns", func() error { return warns(true) })
	w.sites[1].IP("addr add " + address + "/24 dev uplink")
	w.awaitHeard()
	w.await("the warning has ended", func() error { return warns(false) })
}
