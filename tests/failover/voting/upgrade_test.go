package voting

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/handover"
	"geodns/internal/control"
	"geodns/tests/harness/suite"
)

// crashWithSockets acts as a release that crashes after the old process has paused for it.
func crashWithSockets() {
	old, err := handover.Inherit()
	if err == nil {
		_, err = old.Sockets("faulty")
	}
	if err == nil && old.AwaitStore(new(any)) == nil {
		os.Exit(7)
	}
	os.Exit(1)
}

// newDispute returns three servers, of which the last answers right only as long as both others vote.
// steady requires that it does throughout act.
func newDispute(t *testing.T) (w *world, steady func(what string, act func())) {
	w = newTrio(t)
	w.firewall(w.blind(2, 0))
	return w, func(what string, act func()) {
		t.Helper()
		w.steady(what, "www", w.nodesAt(0, 1, 2), func() { w.awaitOverruled(w.servers[2], 0) }, func() {
			act()
			w.awaitHeard()
			w.hold()
		})
	}
}

func TestUpgrade(t *testing.T) {
	w, steady := newDispute(t)
	for _, s := range []*server{w.servers[2], w.servers[0]} {
		steady("upgrading "+s.Name, func() { w.must(s.run("upgrade")) })
	}
	// Neither a stored vote nor a report of the old process may outlive the facts.
	w.firewall("ip daddr " + w.node(0))
	w.awaitAnswer("www", w.nodesAt(1, 2))
}

func TestFailedUpgrade(t *testing.T) {
	w, steady := newDispute(t)
	self, err := os.Executable()
	w.must(err)
	for _, s := range []*server{w.servers[2], w.servers[0]} {
		s.Write("faulty", "#!/bin/sh\nexec "+self+" faulty\n")
		s.InstallBinary(s.Path("faulty"))
		steady("a failed upgrade of "+s.Name, func() {
			if err := s.run("upgrade"); err == nil || !strings.Contains(err.Error(), "exit status 7") {
				t.Fatalf("the upgrade should fail after the pause: %v", err)
			}
		})
	}
	w.firewall("ip daddr " + w.node(0))
	w.awaitAnswer("www", w.nodesAt(1, 2))
}

func TestKeyRotation(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestKeysRotateWithoutSilence in internal/cluster/fleet has these steps, and tests/replication/primarybyhand reloads keys
	w, steady := newDispute(t)
	old := 0
	steady("rotating the key", func() {
		for _, text := range []string{keys(old, old+1), keys(old+1, old), keys(old + 1)} {
			for _, s := range w.servers {
				s.Write("fleet.key", text)
				w.must(s.run("reload"))
			}
			w.hold()
		}
		old++
	})
	// The old key is really gone: a server that goes back to it is shut out, and judges alone.
	back := w.servers[2]
	back.Write("fleet.key", keys(0))
	w.must(back.run("reload"))
	w.await("the old key is refused", func() error { return cmp.Or(back.hears(1), w.servers[0].hears(2)) })
	w.awaitAnswer("www", w.nodesAt(1, 2), back)
}

// A server without a fleet serves beside the members, and joins by an upgrade. GEODNS_TEST_PREVIOUS
// names the binary that it starts with.
func TestMixedReleases(t *testing.T) {
	w := newWorld(t, 3)
	w.add(0).serve(strings.Replace(w.zone(), "v=site1", "v=site1; fleet-capacity=1000", 1))
	w.add(1)
	late := w.add(2)
	late.alone = true
	late.InstallBinary(cmp.Or(suite.Previous(t), target.Binary))
	w.start()
	w.steady("joining by an upgrade", "www", w.nodesAt(0, 1, 2), func() {}, func() {
		late.alone = false
		late.configure()
		late.InstallBinary(target.Binary)
		w.must(late.run("upgrade"))
		w.awaitHeard()
	})
	w.firewall(w.blind(2, 0))
	w.awaitOverruled(late, 0)
}

// A server comes back under its name at another address, as a Kubernetes pod does.
func TestReplacedServer(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestMovedServerIsNoDuplicate in internal/cluster/fleet moves a server, and TestLateAddress has the flag
	w := newTrio(t)
	moved, address := w.servers[1], w.prefix(1)+".15"
	w.firewall(w.blind(2, 0))
	moved.Kill()
	began := time.Now()
	moved.start("--fleet-address", address)
	w.await("the new address is known", w.each(func(s *server) error {
		status, err := s.status()
		if err != nil {
			return err
		}
		return unless(slices.ContainsFunc(status.Fleet.Servers, func(p control.FleetServer) bool {
			return p.Name == moved.Name && p.Address == address+":7946" && p.Heard && p.HearsUs
		}), status.Fleet.Servers)
	}))
	w.figure("the replaced server votes", w.awaitOverruled(w.servers[2], 0).Sub(began), 10*time.Second)
	for _, s := range w.servers {
		if strings.Contains(s.Log(), "fleet-duplicate-name") {
			t.Errorf("%s reports the moved server as a duplicate", s.Name)
		}
	}
}
