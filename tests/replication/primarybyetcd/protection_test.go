package primarybyetcd

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// noticedWithin is how long the status may take to follow a fault.
const noticedWithin = 10 * time.Second

// A round degrades the fleet. If any server then says "protected", it loses one server.
type round struct {
	troubles []trouble
	// idle pauses the updates until the loss, so that no failed update reveals a trouble.
	idle bool
	// victim is an index of ranks. With deaf, it receives no packets instead of being killed.
	victim int
	deaf   bool
}

func (r round) String() string {
	return fmt.Sprintf("%v, idle=%t, victim=%s, deaf=%t", r.troubles, r.idle, ranks[r.victim], r.deaf)
}

// tally counts the rounds by what the status said.
type tally struct {
	claimed, denied atomic.Int32
	pauses          pauses
}

// While the status says "protected", any one server can be lost. After each repair, it says so again.
func TestProtection(t *testing.T) {
	t.Parallel()
	withEachEtcd(t, threeSites, func(t *testing.T, layout int) { newCluster(t, layout).rehearseBriefly() })
}

// TestRandomProtection is like TestProtection, with random troubles. It relies on noticedWithin, which is a time limit.
func TestRandomProtection(t *testing.T) {
	suite.Timings.Only(t)
	t.Parallel()
	for name, layout := range map[string]int{"outside": threeSites, "built-in": builtIn} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			playRandomRounds(t, layout)
		})
	}
}

func playRandomRounds(t *testing.T, layout int) {
	all := &tally{}
	t.Cleanup(func() {
		t.Logf("%d rounds were protected and lost a server, and %d were not protected", all.claimed.Load(), all.denied.Load())
		all.pauses.print(t)
	})
	rounds := randomRounds(suite.Rand(t, 0), troublesOf(layout), suite.Size(t, 3))
	for i, plan := range divide(rounds) {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, layout)
			for _, s := range c.servers {
				s.mountSmallDisk()
			}
			c.beginRounds()
			load := c.startClients()
			for _, r := range plan {
				c.playRound(r, load, all)
			}
			load.finish()
		})
	}
}

// randomRounds returns rounds with up to three troubles of different kinds. Half of the victims are the primary.
func randomRounds(r *rand.Rand, possible []*troubleKind, n int) (list []round) {
	victims := []int{0, 0, 0, 1, 1, 2}
	for range n {
		next := round{idle: r.IntN(2) == 0, victim: victims[r.IntN(len(victims))], deaf: r.IntN(4) == 0}
		chosen := r.Perm(len(possible))[:1+r.IntN(3)]
		slices.Sort(chosen)
		for _, i := range chosen {
			pair := r.Perm(len(ranks))
			next.troubles = append(next.troubles, trouble{possible[i], pair[0], pair[1]})
		}
		list = append(list, next)
	}
	return list
}

// beginRounds starts a fleet that signs and updates every zone, and whose outside etcd is soon full.
func (c *cluster) beginRounds() {
	c.clone.Replace(configFile, "dnssec: on", "dnssec: on, updates: [{key: "+keyName+"}]")
	c.deliver(c.servers...)
	for _, s := range c.servers {
		if !c.builtIn {
			s.Append(etcdOptions, fmt.Sprintf("ETCD_QUOTA_BACKEND_BYTES=%d", etcdQuota))
		}
	}
	c.begin()
}

// rehearseFullEtcd fills an outside etcd, and repairs it when every status blames it.
func (c *cluster) rehearseFullEtcd() {
	repair := c.fillEtcd()
	for _, s := range c.servers {
		c.await(s.Name+" blames the full etcd", func() error {
			status, err := s.status()
			if err != nil {
				return err
			}
			return hasAll(status.Role.Takeover.Summary(), []string{"not protected", "database space exceeded"})
		})
	}
	c.servers[0].awaitOutput("check --etcd", "database space exceeded", "When etcd is full")
	repair()
}

// rehearseBriefly plays fixed rounds. It waits for what the status must say, and enforces no time limit.
func (c *cluster) rehearseBriefly() {
	c.beginRounds()
	if !c.builtIn {
		c.rehearseFullEtcd()
	}
	load := c.startClients()
	c.await("a round meets a protected fleet", func() error {
		ranked := c.ranked(c.awaitProtected())
		mendZone := c.addBrokenZone(ranked[0])
		defer mendZone()
		zone := c.addSignedZone(ranked[0])
		c.awaitProtected()
		ranked[0].kill()
		defer ranked[0].start()
		if ranked[0].wasAlone() {
			return fmt.Errorf("a stall had removed the standby of %s", ranked[0].Name)
		}
		load.awaitChanges(time.Now(), ranked[1:])
		c.awaitUpdateOf(zone, ranked[1:])
		return nil
	})
	load.finish()
	c.awaitProtected()
}

// ranked returns the machines in the order of ranks.
func (c *cluster) ranked(r *control.Role) []*machine {
	set := []*machine{c.named(r.Takeover.Set[0]), c.named(r.Takeover.Set[1])}
	witnesses := without(c.machines, c.servers...)
	return slices.Concat(set, without(c.servers, set...), witnesses)
}

func (c *cluster) playRound(r round, load *clients, all *tally) {
	scene := &scene{cluster: c, ranked: c.ranked(c.awaitProtected())}
	c.Logf("%s %v, with the ranks %v", clock(time.Now()), r, scene.ranked)
	load.paused.Store(r.idle)
	var repairs []func()
	for _, t := range r.troubles {
		repairs = append(repairs, t.kind.cause(scene, scene.ranked[t.at], scene.ranked[t.peer]))
	}
	if slices.ContainsFunc(r.troubles, func(t trouble) bool { return !t.kind.harmless }) {
		time.Sleep(noticedWithin) // the status may be this much behind
	} else {
		c.awaitProtected()
	}
	if claim := c.anyClaim(); claim != nil {
		all.claimed.Add(1)
		all.pauses.add(r.victim, scene.loseOne(r, claim, load))
	} else {
		all.denied.Add(1)
	}
	load.paused.Store(false)
	for _, repair := range slices.Backward(repairs) {
		repair()
	}
	for _, s := range c.servers {
		s.awaitAnswers()
	}
	load.awaitChanges(time.Now(), c.servers)
	for _, s := range c.servers {
		c.await("the store's problems have ended", s.storeProblem)
	}
	c.awaitProtected()
	load.verify()
}

// storeProblem returns an error if the status reports a problem with the store.
func (m *machine) storeProblem() error {
	status, err := m.status()
	for _, p := range status.Problems {
		if slices.Contains(problem.OfStore.Codes(), p.Code) {
			return fmt.Errorf("%s reports %s", m.Name, p)
		}
	}
	return err
}

// anyClaim returns the status of a server that says "protected", or nil if there is none.
func (c *cluster) anyClaim() *control.Role {
	var reasons []string
	for _, s := range c.servers {
		status, err := s.status()
		c.must(err)
		if status.Role.Takeover.Protected {
			return status.Role
		}
		reasons = append(reasons, s.Name+": "+status.Role.Takeover.WhyNot)
	}
	c.Logf("not protected: %q", reasons)
	return nil
}

// loseOne takes the round's victim away until changes are back, and returns how long that took.
func (s *scene) loseOne(r round, claim *control.Role, load *clients) (pause time.Duration) {
	ranked := s.cluster.ranked(claim)
	victim := ranked[r.victim]
	spared := without(s.servers, victim)
	_ = load.update(ranked[0]) // the last update before a loss is the most likely to be lost
	if r.deaf {
		defer s.drop("from", fmt.Sprintf("10.%d.0.0/16", s.fleet.Network), "to", victim.Addr)()
	} else {
		victim.kill()
		defer victim.start()
	}
	began := time.Now()
	s.Logf("%s %s says protected, with the set %v: losing %s", clock(began), claim.Self, claim.Takeover.Set, victim.Name)
	load.paused.Store(false)
	pause = load.awaitAny(began, spared...)
	if s.newZone != "" {
		s.awaitUpdateOf(s.newZone, spared)
		pause = max(pause, time.Since(began))
	}
	s.Logf("changes were back after %.1f s", pause.Seconds())
	if pause > backWithin {
		s.Errorf("%s %v: changes paused for %v, want at most %v", clock(began), r, pause, backWithin)
	}
	return pause
}

// awaitUpdateOf waits until one of the servers acknowledges an update of a zone.
func (c *cluster) awaitUpdateOf(zone string, servers []*machine) {
	c.Helper()
	acknowledged := make(chan struct{})
	done := sync.OnceFunc(func() { close(acknowledged) })
	stop := harness.Repeat(c, updateEvery/4, func(i int) {
		go func() { // a server that cannot reach the primary takes seconds to fail
			if servers[i%len(servers)].update("tcp", "new."+zone, true) == nil {
				done()
			}
		}()
	})
	defer stop()
	select {
	case <-acknowledged:
	case <-time.After(patience):
		c.Fatalf("none of %v has acknowledged an update of %s within %v", servers, zone, patience)
	}
}
