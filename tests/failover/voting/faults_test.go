package voting

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness/suite"
)

// A firewall blinds one server. The node stays in every answer.
func TestBlindServer(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestBlindPrimary and TestUpgrade blind a server, too
	w := newTrio(t)
	w.steady("a blind server", "www", w.nodesAt(0, 1, 2), func() { w.firewall() }, func() {
		began := w.firewall(w.blind(2, 0))
		w.figure("the blind server is overruled", w.awaitOverruled(w.servers[2], 0).Sub(began), deadline)
		w.hold()
	})
	// The vote must not keep a node that has really died.
	began := w.firewall("ip daddr " + w.node(0))
	w.must(w.nodes[0].Close())
	w.figure("the dead node is out everywhere", w.awaitAnswer("www", w.nodesAt(1, 2)).Sub(began), deadline)
}

// hold lets a fault last, in the measuring run.
func (w *world) hold() {
	if measuring {
		time.Sleep(deadline) // answers are sampled meanwhile
	}
}

// A blind primary must not move a manual failover, because that would be permanent.
func TestBlindPrimary(t *testing.T) {
	w := newTrio(t)
	primary := w.servers[0]
	w.steady("a blind primary", "db", w.node(1), func() {
		w.firewall()
		w.awaitFirstStep(primary)
	}, func() {
		began := w.firewall(w.blind(0, 1))
		w.figure("the blind primary is overruled", w.awaitOverruled(primary, 1).Sub(began), deadline)
		w.hold()
	})
	began := w.firewall("ip daddr " + w.node(1))
	w.figure("a real outage moves the failover everywhere", w.awaitAnswer("db", w.node(0)).Sub(began), deadline)
}

// A node that only its own site can reach leaves every answer, also that of the site's server.
func TestLocalOnlyNode(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestPacketLoss and TestManyTargets have such nodes, too
	w := newTrio(t)
	began := w.firewall("ip daddr " + w.node(2))
	w.figure("the node is out everywhere", w.awaitAnswer("www", w.nodesAt(0, 1)).Sub(began), deadline)
	w.awaitOverruled(w.servers[2], 2)
	w.firewall()
	w.awaitAnswer("www", w.nodesAt(0, 1, 2))
}

// The votes of servers that vanished with their nodes must not delay the failover for long.
func TestLostMajority(t *testing.T) {
	parallel(t)
	for name, lost := range map[string][]int{"larger of two sites": {0, 0, 0}, "two of three sites": {0, 1}} {
		t.Run(name, func(t *testing.T) {
			suite.Extra.Case(t, measuring || name == "two of three sites")
			last := slices.Max(lost) + 1
			w := newWorld(t, last+1)
			for _, site := range lost {
				w.add(site)
			}
			survivor, alone := w.add(last), w.add(last)
			alone.alone = true
			w.start()
			began := w.firewall(w.cut(last)...)
			for _, s := range w.servers[:len(lost)] {
				s.Kill()
			}
			var times [2]time.Time
			w.await("both servers have failed over", func() (err error) {
				for i, s := range []*server{survivor, alone} {
					if times[i].IsZero() && s.expect("www", w.node(last)) == nil {
						times[i] = time.Now()
					}
				}
				return unless(!slices.Contains(times[:], time.Time{}), times)
			})
			w.figure("failover", times[0].Sub(began), deadline)
			w.figure("later than a server without a fleet", times[0].Sub(times[1]), heardFor)
		})
	}
}

// In a partition each side judges alone. Afterwards the vote returns by itself.
func TestPartition(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestLostMajority judges alone, and TestPartitionHeals in internal/cluster/fleet has the return
	length := time.Duration(0)
	if measuring {
		length = suite.Duration(t, time.Minute)
	}
	w := newTrio(t)
	apart := w.servers[2]
	began := w.firewall(w.cut(2)...)
	w.await("the server that is cut off hears nobody", func() error { return apart.hears(1) })
	w.awaitAnswer("www", w.node(2), apart)
	w.awaitAnswer("www", w.nodesAt(0, 1), w.servers[:2]...)
	time.Sleep(length - time.Since(began)) // the length of the partition
	// Its probes of the first node still fail, so only the vote can bring that node back.
	healed := w.firewall(w.blind(2, 0))
	w.awaitHeard()
	w.figure(fmt.Sprintf("healed after %.0f s", healed.Sub(began).Seconds()), w.awaitAnswer("www", w.nodesAt(0, 1, 2)).Sub(healed), 10*time.Second)
}

// A server that misses one peer gets its vote from the third, and the status of both shows the broken direction.
func TestOneWayBlock(t *testing.T) {
	w := newTrio(t)
	sender, deaf := w.servers[0], w.servers[2]
	w.firewall(w.blind(2, 0), "ip saddr "+sender.Addr+" ip daddr "+deaf.Addr+" th dport 7946")
	w.await("both know the broken direction", func() error {
		return cmp.Or(sender.has(deaf, control.FleetDeaf), deaf.has(sender, control.FleetRelayed))
	})
	w.awaitOverruled(deaf, 0)
	w.awaitAnswer("www", w.nodesAt(0, 1, 2))
}

// With 30 % of the fleet's packets lost, votes still arrive, and seldom lapse.
func TestPacketLoss(t *testing.T) {
	w := newTrio(t)
	loss := "iifname \"" + fmt.Sprint("w", w.id, "s*") + "\" th dport 7946 numgen random mod 100 < 30"
	began := w.firewall(loss, "ip daddr "+w.node(2))
	w.figure("a local-only node is out everywhere", w.awaitAnswer("www", w.nodesAt(0, 1)).Sub(began), deadline)
	if !measuring {
		return
	}
	answers, wrong := w.sample("www", w.nodesAt(0, 1), func() { time.Sleep(time.Minute) }, w.servers[2]) // a measurement
	lapsed := 100 * float64(len(wrong)) / float64(answers)
	if w.Logf("the vote lapsed for %.1f %% of %d answers", lapsed, answers); lapsed > 10 {
		w.Error("the limit is 10 %")
	}
}
