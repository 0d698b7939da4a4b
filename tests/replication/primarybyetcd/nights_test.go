package primarybyetcd

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// nightFault is a kind of fault for the built-in etcd. play causes the fault and repairs it.
type nightFault struct {
	kind kind
	play func(n *night, victim *machine, f fault)
	// mayPause is true if changes may stand still until the repair. Otherwise, backWithin applies.
	mayPause bool
}

// nightFaults are added to kinds, in which wipe and restore replace the whole disk, with etcd's data.
var nightFaults = []nightFault{
	{kind: "wipe-etcd", play: (*night).wipeChildData},
	{kind: "restore-etcd", play: (*night).restoreChildData},
	{kind: "kill-child", play: (*night).killChild},
	{kind: "freeze-child", play: (*night).stallChild},
	{kind: "full-disk", play: (*night).fillDisk, mayPause: true},
	{kind: "rotate-key", play: (*night).rotateKey},
	{kind: "change-list", play: (*night).changeList},
	{kind: "upgrade-all", play: (*night).upgradeAll},
	{kind: "power-loss", play: (*night).losePower, mayPause: true},
}

// nightTotals counts what the clients of all clusters did.
type nightTotals struct {
	pauses                             pauses
	faults, updates, queries, failures atomic.Int64
}

// With the built-in etcd, no acknowledged update is lost, no two primaries acknowledge updates, and no query fails.
// After each repair, protection returns and all problems end, without a command. The rules of pager hold.
func TestNights(t *testing.T) {
	suite.Random.Case(t, measuring)
	t.Parallel()
	faults, all := randomNight(suite.Rand(t, 0), suite.Size(t, 4)), &nightTotals{}
	t.Cleanup(func() {
		all.pauses.print(t)
		t.Logf("%d of %d faults were repaired; %d updates were acknowledged; %d of %d queries failed",
			all.faults.Load(), len(faults), all.updates.Load(), all.failures.Load(), all.queries.Load())
	})
	for i, plan := range divide(faults) {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Parallel()
			n := &night{cluster: newCluster(t, builtIn), random: suite.Rand(t, uint64(1+i)), all: all}
			n.spend(plan)
		})
	}
}

// randomNight returns n faults. Each kind comes once before any comes again.
func randomNight(r *rand.Rand, n int) []fault {
	all := slices.Clone(kinds)
	for _, f := range nightFaults {
		all = append(all, f.kind)
	}
	list := randomFaults(r, n)
	for part := range slices.Chunk(list, len(all)) {
		for i, chosen := range r.Perm(len(all))[:len(part)] {
			part[i].kind = all[chosen]
		}
	}
	return list
}

// night is one cluster of TestNights.
type night struct {
	*cluster
	random    *rand.Rand
	all       *nightTotals
	load      *clients
	primaries primaries
}

func (n *night) spend(plan []fault) {
	n.addMachine(n.fleet.NewMachine(4)) // for changes of the list
	for _, m := range n.machines {
		m.mountSmallDisk()
	}
	n.addPager()
	n.pager.begin(mailName) // this outage lasts all night, so no fault may end its alert
	n.begin()
	for _, s := range n.servers {
		s.backUp()
	}
	n.load = n.startClients()
	n.primaries.watch(n.load)
	defer func() {
		n.all.updates.Add(int64(len(n.load.acknowledged())))
		n.all.queries.Add(n.load.queries.Load())
		n.all.failures.Add(n.load.failures.Load())
	}()
	for _, f := range plan {
		if own := slices.IndexFunc(nightFaults, func(o nightFault) bool { return o.kind == f.kind }); own >= 0 {
			n.undergo(nightFaults[own], f)
		} else {
			n.await("a fault meets a protected fleet", func() error { return n.endure(f, n.load, &n.all.pauses) })
		}
		n.pager.awaitAlerts()
		n.all.faults.Add(1)
	}
	n.primaries.stop()
	n.load.finish()
}

// undergo is like endure, for one of nightFaults.
func (n *night) undergo(own nightFault, f fault) {
	before := n.awaitProtected()
	victim := n.ranked(before)[f.victim]
	what := fmt.Sprintf("%s at %s (%s)", f.kind, victim.Name, ranks[f.victim])
	_ = n.load.update(n.named(before.Primary)) // the last update before a fault is the most likely to be lost
	began := time.Now()
	n.Logf("%s %s in term %d", clock(began), what, before.Term)
	own.play(n, victim, f)
	repaired := time.Now()
	for _, s := range n.servers {
		s.awaitAnswers()
	}
	answered := time.Since(repaired)
	after, took := n.awaitSettled(repaired)
	took = max(took, answered)
	n.load.awaitChanges(time.Now(), n.servers)
	n.load.verify()
	n.awaitSilence(repaired)

	if own.mayPause {
		began = repaired
	}
	pause := n.load.longestPause(began)
	n.all.pauses.addKind(f.kind, pause, took)
	n.Logf("%s: changes paused for %.1f s; protected %.1f s after its end, under %s in term %d",
		what, pause.Seconds(), took.Seconds(), after.Primary, after.Term)
	n.limitRepair(what, took)
	if measuring && pause > backWithin {
		n.Errorf("%s %s: changes paused for %v, want at most %v", clock(began), what, pause, backWithin)
	}
}

// inRandomOrder visits the machines at different times, within about the given time.
func (n *night) inRandomOrder(machines []*machine, within time.Duration, visit func(*machine)) {
	for _, i := range n.random.Perm(len(machines)) {
		time.Sleep(time.Duration(n.random.Float64() * float64(within) / float64(len(machines)))) // the operator's pace
		visit(machines[i])
	}
}

func (n *night) wipeChildData(victim *machine, _ fault) {
	victim.kill()
	victim.Remove(builtInDir)
	victim.start()
}

func (n *night) restoreChildData(victim *machine, _ fault) {
	victim.kill()
	victim.Remove(builtInDir)
	const backup = backupDir + "/geodns.db.etcd"
	if _, err := os.Stat(victim.Path(backup)); err == nil { // the server may not have been a voter then
		victim.copyDir(backup, builtInDir)
	}
	victim.start()
}

// killChild kills the child once, or each new one for a while.
func (n *night) killChild(victim *machine, f fault) {
	group := victim.Group
	signalChildren(group, syscall.SIGKILL)
	if !f.brief {
		defer harness.Repeat(n, time.Second/2, func(int) { signalChildren(group, syscall.SIGKILL) })()
		time.Sleep(f.hold) // the fault may end in any phase of a replacement
	}
}

func (n *night) stallChild(victim *machine, f fault) {
	victim.freezeChild()
	time.Sleep(f.hold) // the fault may end in any phase of an election
	if !f.brief {
		n.load.awaitAny(time.Now(), n.servers...)
	}
	victim.releaseChild(syscall.SIGCONT)
}

func (n *night) fillDisk(victim *machine, f fault) {
	filler := victim.Path(varDir + "/filler")
	harness.Fill(n, filler)
	if !f.brief {
		signalChildren(victim.Group, syscall.SIGKILL) // a running etcd has room in its log, but a starting one needs more
	}
	time.Sleep(f.hold) // writes fail meanwhile
	n.must(os.Remove(filler))
}

// rotateKey adds a key, prefers it, and removes the old one. Each server gets each step at another time.
func (n *night) rotateKey(_ *machine, f fault) {
	old := n.clone.Read(keyFile)
	fresh := n.clone.MustShell("geodns fleet keygen")
	for _, keys := range []string{old + fresh, fresh + old, fresh} {
		n.clone.Write(keyFile, keys)
		n.clone.MustShell("geodns fleet public") // it seals the secrets again
		n.inRandomOrder(n.servers, f.hold, func(s *machine) {
			n.deliver(s)
			s.Write(keyFile, keys)
			s.MustRun("reload")
		})
	}
}

// changeList adds a fourth server, or retires one of four. Each server gets the list at another time.
func (n *night) changeList(victim *machine, f fault) {
	if spare := without(n.machines, n.servers...); len(spare) > 0 {
		n.enlist(spare[0], victim, f)
		return
	}
	// Three sites must remain, so if two servers share a site, one of them goes.
	sharing := slices.DeleteFunc(slices.Clone(n.servers), func(m *machine) bool {
		return !slices.ContainsFunc(without(n.servers, m), func(o *machine) bool { return o.listedSite == m.listedSite })
	})
	if len(sharing) > 0 {
		victim = sharing[n.random.IntN(len(sharing))]
	}
	n.dismiss(victim, f)
}

// enlist adds a server at any place in the list, at a new site or at that of its neighbour.
func (n *night) enlist(added, neighbour *machine, f fault) {
	added.listedSite = neighbour.listedSite
	if n.random.IntN(2) == 0 {
		added.listedSite = fmt.Sprint("at-new", n.names.Add(1))
	}
	place := n.random.IntN(len(n.servers) + 1)
	n.Logf("adding %s of %s at place %d of %v", added, added.listedSite, place, n.servers)
	n.setServers(slices.Insert(slices.Clone(n.servers), place, added))
	added.Remove(storeDir)
	n.reloadList([]*machine{added})
	n.inRandomOrder(n.servers, 2*f.hold, func(s *machine) {
		if s == added {
			s.start()
		} else {
			n.reloadList([]*machine{s})
		}
	})
	added.Remove(backupDir)
	n.must(os.Mkdir(added.Path(backupDir), 0o700)) // a restore finds the disk of a new machine
}

// dismiss retires a server. If the fault is brief, the server runs until all others have the new list.
func (n *night) dismiss(old *machine, f fault) {
	n.Logf("retiring %s of %v", old, n.servers)
	rest := without(n.servers, old)
	if role := n.awaitProtected(); role.Primary == old.Name {
		n.promote(n.ranked(role)[1])
		n.awaitProtected()
	}
	n.setServers(rest)
	if !f.brief {
		old.kill()
	}
	n.inRandomOrder(rest, 2*f.hold, func(s *machine) { n.reloadList([]*machine{s}) })
	old.kill()
}

// setServers changes the list that reloadList writes and the clients use.
func (n *night) setServers(list []*machine) {
	n.primaries.stop()
	n.load.stop()
	n.servers = list
	n.load.start()
	n.primaries.watch(n.load)
}

func (n *night) upgradeAll(*machine, fault) {
	var all sync.WaitGroup
	for _, s := range n.servers {
		all.Go(func() {
			if _, err := s.RunWithConfig("upgrade"); err != nil {
				n.Error(err)
			}
		})
	}
	all.Wait()
}

// losePower kills all servers at once. Unlike in a real power cut, writes that were not synced survive.
func (n *night) losePower(_ *machine, f fault) {
	killTogether(n.servers)
	n.inRandomOrder(n.servers, 2*f.hold, (*machine).start)
}
