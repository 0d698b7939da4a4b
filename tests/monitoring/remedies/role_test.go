package remedies

import (
	"fmt"
	"strings"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
)

const signed = "zone: {shop.example: {dnssec: on}}"

var roleCases = []remedy{
	{code: problem.NoPrimary, play: func(l *lab) {
		ns1, _, _ := l.members()
		l.startAll()
		ns1.reports().run("geodns promote")
	}},
	{code: problem.PrimarySilent, play: func(l *lab) {
		ns1, ns2, _ := l.members()
		l.begin()
		ns1.Kill()
		ns2.reports().run("geodns promote")
	}},
	{code: problem.PrimaryCutOff, play: func(l *lab) {
		ns1, ns2, _ := l.members()
		l.begin()
		harness.SetLink(l, ns1.Addr, ns2.Addr, false)
		ns2.reports().says("repair the network between the two")
		harness.SetLink(l, ns1.Addr, ns2.Addr, true)
	}},
	{code: problem.PrimaryWaiting, variant: "forced", play: func(l *lab) {
		l.lonePrimary().reports().run("geodns promote")
	}},
	{code: problem.PrimaryWaiting, variant: "reconnected", play: func(l *lab) {
		l.lonePrimary().reports().says("start or reconnect another server")
		l.servers[1].start()
	}},
	{code: problem.PrimaryDamaged, play: func(l *lab) {
		ns1, ns2, _ := l.members(acceptsUpdates)
		l.begin()
		l.setLinks(ns1, false)
		l.must(ns1.add("note TXT damaged"))
		ns1.damageUpdate()
		l.setLinks(ns1, true)
		ns1.start()
		ns2.reports().runOn(ns1, "geodns status")
		ns1.reportsOther(problem.UpdatesLost).runOn(ns2, "geodns promote")
		ns1.reportsOther(problem.StoreRebuilt).says("restart")
		ns1.restart()
	}},
	{code: problem.Exported, play: func(l *lab) {
		ns1, ns2 := l.forked(func(ns1 *server) { l.must(ns1.add("lost A 192.0.2.1")) })
		r := ns1.reports()
		r.run("geodns zone export")
		r.says("repeat the updates")
		l.must(ns2.add("lost A 192.0.2.1"))
	}},
	{code: problem.MemberExported, play: func(l *lab) {
		ns1, ns2 := l.forked(func(ns1 *server) { l.must(ns1.add("lost A 192.0.2.1")) })
		r := ns2.reports()
		r.runbook().says("delete the file from the old primary")
		ns1.sh("rm " + r.find(`exported its copy to ([^\s;]+)`))
	}},
	{code: problem.DrainsEnded, play: func(l *lab) {
		ns1, ns2 := l.forked(func(ns1 *server) { ns1.sh("geodns drain site1") })
		ns1.reports().runOn(ns2, "geodns drain")
	}},
	{code: problem.NotRelayed, play: func(l *lab) {
		ns1, ns2, _ := l.members()
		for _, s := range l.servers {
			s.zone(twoSites...)
		}
		l.begin()
		ns1.Kill()
		ns2.sh("geodns drain site1")
		ns2.reports().says("until there is a primary again")
		ns1.start()
	}},
	{code: problem.CheckoutDiffers, delay: 2 * time.Minute, play: func(l *lab) {
		ns1, ns2, ns3 := l.members()
		push := l.checkOut(ns1, ns2, ns3)
		l.begin()
		push("new A 192.0.2.1")
		ns1.sh("geodns pull")
		ns3.sh("geodns pull")
		r := ns2.reports()
		r.run("geodns pull")
		r.runOn(ns1, "geodns pull")
	}},
	{code: problem.FileBroken, variant: "removed in a fleet", play: func(l *lab) {
		ns1, ns2, ns3 := l.members("risky-changes: strict")
		l.checkOut(ns1.otherZone("a.example"), ns2, ns3)
		l.begin()
		ns1.sh("cd work; git rm -q a.example.zone; git -c user.name=author -c user.email=author@example.org commit -qm remove; git push -q")
		for _, s := range l.servers {
			s.sh("geodns pull")
		}
		r := ns1.reports()
		ns2.eventually("! geodns status --long | grep 'has no file here'") // the primary reports it for all
		r.run("geodns zone reload a.example. --force")
	}},
	{code: problem.FileHeld, variant: "pulled", play: func(l *lab) {
		ns1, ns2, ns3 := l.members()
		push := l.checkOut(ns1, ns2, ns3)
		l.begin()
		push("new A 192.0.2.1")
		ns1.sh("geodns pull")
		ns3.sh("geodns pull")
		ns2.awaitName("new")
		ns2.eventually("geodns promote")
		ns2.reports().run("geodns pull")
	}},
	{code: problem.FileHeld, variant: "newer commit", play: func(l *lab) {
		ns1, ns2, ns3 := l.members()
		push := l.checkOut(ns1, ns2, ns3)
		l.begin()
		push("new A 192.0.2.1")
		ns1.sh("geodns pull")
		ns2.awaitName("new")
		ns2.eventually("geodns promote")
		push("new A 192.0.2.2")
		if out := ns2.reports().run("geodns pull"); !strings.Contains(out, "loaded the file") || strings.Contains(out, "is not loaded") {
			l.Errorf("the pull printed %q, want the loaded file, and no warning about it", out)
		}
		ns1.sh("geodns pull")
		ns3.sh("geodns pull")
	}},
	// Regression: the only advice was a pull, which leaves such a file held.
	{code: problem.FileHeld, variant: "not in git", play: func(l *lab) {
		ns1, ns2, ns3 := l.members()
		l.checkOut(ns1, ns2, ns3)
		for _, s := range l.servers {
			s.otherZone("a.example")
		}
		l.begin()
		ns2.eventually("geodns zone status a.example | grep -i serial")
		ns2.otherZone("a.example", "new A 192.0.2.1").eventually("geodns promote")
		ns2.reports().run("geodns pull")
		ns2.reports().run("geodns zone reload")
		ns2.reportsOther(problem.Exported) // because the former primary's file was not committed
		ns2.sh("rm state/exported/*")
		ns1.otherZone("a.example", "new A 192.0.2.1")
		ns3.otherZone("a.example", "new A 192.0.2.1")
	}},
	{code: problem.Exported, variant: "a zone that the new primary never knew", play: func(l *lab) {
		ns1, _ := l.forked(func(ns1 *server) { ns1.otherZone("a.example").reload() })
		ns1.reports().says("(a.example.)")
		ns1.sh("rm zones/a.example.zone")
	}},
	{code: problem.CheckoutDiffers, variant: "last zone removed", play: func(l *lab) {
		ns1, ns2, ns3 := l.members()
		l.begin()
		ns2.sh("rm zones/*")
		ns3.sh("rm zones/*")
		ns2.reports().says("update the older files")
		ns1.sh("rm zones/*; geodns reload --force") // the members need no confirmation of their own
		ns2.eventually("geodns promote")
		ns1.eventually("geodns zone restore shop.example 2>&1 | grep 'only the primary can restore'")
	}},
	{code: problem.FileHeld, variant: "accepted", play: func(l *lab) {
		ns1, ns2, ns3 := l.members()
		l.begin()
		ns2.zone("new A 192.0.2.1").eventually("geodns promote")
		ns2.reports().run("geodns zone reload")
		ns1.zone("new A 192.0.2.1")
		ns3.zone("new A 192.0.2.1")
	}},
	{code: problem.HeldFileShrinks, play: func(l *lab) {
		const hosts = "$GENERATE 1-200 h$ A 192.0.2.1"
		ns1, ns2, ns3 := l.members()
		ns1.zone(hosts)
		ns3.zone(hosts)
		l.begin()
		ns2.eventually("geodns promote")
		ns2.reports().run("geodns zone export")
		ns2.edit(hosts)
	}},
	{code: problem.KeysNotCopied, play: func(l *lab) {
		ns1, ns2, _ := l.members(signed)
		l.list("ns1")
		l.begin()
		ns2.eventually("geodns promote")
		ns2.reports().runOn(ns1, "geodns promote")
	}},
	{code: problem.KeysLeft, play: func(l *lab) {
		_, ns2, _ := l.members(signed)
		l.begin()
		ns2.eventually("ls state/keys/*")
		l.list("ns1 ns3")
		for _, s := range l.servers {
			s.restart()
		}
		ns2.sh("rm -r " + ns2.reports().find(`delete their files in ([^\s,]+)`) + "/*")
	}},
	{code: problem.CommitDiffers, delay: 2 * time.Minute, play: func(l *lab) {
		ns1, ns2, ns3 := l.members()
		push := l.checkOut(ns1, ns2, ns3)
		l.begin()
		push("new A 192.0.2.1")
		ns2.sh("geodns pull")
		r := ns1.reports()
		r.run("geodns pull")
		r.runOn(ns2, "geodns pull")
		ns3.sh("geodns pull") // its timer
	}},
	{code: problem.MemberDrifted, delay: 10 * time.Minute, play: func(l *lab) {
		ns1, ns2, _ := l.members()
		ns2.Set(acceptsUpdates)
		l.begin()
		r := ns1.reports()
		r.says("give ns2 and ns1 the same geodns.yaml")
		ns2.Set("zone:")
		r.run("geodns reload")
		r.runOn(ns2, "geodns reload")
	}},
	{code: problem.MemberPullFailed, play: func(l *lab) {
		ns1, ns2, ns3 := l.members()
		l.checkOut(ns1, ns2, ns3)
		l.begin()
		ns2.sh("git -C zones remote set-url origin /nowhere; ! geodns pull")
		ns2.sh(`geodns status -o json | tr -d " \n" | grep '"kind":"pull","level":"notice"'`) // the next run may succeed
		ns2.sh(`sed -i 's/"since":"[^"]*"/"since":"2020-01-02T03:04:05Z"/' zones/.git/geodns-pull.json`)
		ns1.reports().says("repair the cause on ns2")
		ns2.sh("git -C zones remote set-url origin ~/remote; geodns pull")
	}},
	{code: problem.MemberPullFailed, variant: "reverted", play: func(l *lab) {
		ns1, ns2, ns3 := l.members(officesInGit)
		ns1.Write("zones/offices.csv", offices)
		push := l.checkOut(ns1, ns2, ns3)
		l.begin()
		ns1.sh("rm work/offices.csv")
		push()
		ns2.sh("! geodns pull")
		ns1.reports().says("or in the repository")
		ns1.Write("work/offices.csv", offices)
		push()
		ns1.sh("geodns pull") // the timer of ns2 has yet to fire
		ns2.eventually("! geodns status --long | grep 'has been failing'")
	}},
}

// members prepares three servers in fleet.servers, which are all signers.
func (l *lab) members(settings ...string) (ns1, ns2, ns3 *server) {
	for range 3 {
		l.remoteServer(settings...)
	}
	l.list("ns1 ns2 ns3")
	return l.servers[0], l.servers[1], l.servers[2]
}

// list writes the fleet section of all servers, with any further keys.
func (l *lab) list(signers string, more ...string) {
	for _, s := range l.servers {
		s.Set(l.fleetSection(signers, more...))
	}
}

func (l *lab) fleetSection(signers string, more ...string) string {
	var entries []string
	for _, s := range l.servers {
		signer := strings.Contains(signers, s.Name)
		entries = append(entries, fmt.Sprintf("{name: %s, address: %s, site: at-%[1]s, signer: %[3]t}", s.Name, s.Addr, signer))
	}
	keys := append([]string{"key-file: fleet.key", "servers: [" + strings.Join(entries, ", ") + "]"}, more...)
	return "fleet: {" + strings.Join(keys, ", ") + "}"
}

func (l *lab) startAll() {
	l.Helper()
	for _, s := range l.servers {
		s.start()
	}
	for _, s := range l.servers {
		s.awaitHeard(len(l.servers))
	}
}

// begin starts the members, and makes ns1 their primary.
func (l *lab) begin() {
	l.Helper()
	l.startAll()
	l.servers[0].eventually("geodns promote")
	for _, s := range l.servers {
		s.awaitName("ns1")
	}
}

// awaitRole waits until the server's view of the primary is as wanted, and returns it.
func (s *server) awaitRole(what string, ok func(*control.Role) bool) (role *control.Role) {
	s.lab.Helper()
	s.lab.await(s.Name+" reports that "+what, func() error {
		status, err := s.status()
		if role = status.Role; err == nil && !ok(role) {
			return fmt.Errorf("it reports %+v with %+v", role, role.Takeover)
		}
		return err
	})
	return role
}

// setLinks cuts or restores the links between one member and the others. The test still reaches all.
func (l *lab) setLinks(one *server, up bool) {
	l.Helper()
	for _, s := range l.servers {
		if s != one {
			harness.SetLink(l, one.Addr, s.Addr, up)
		}
	}
}

// lonePrimary returns a primary that has restarted while the others are stopped.
func (l *lab) lonePrimary() *server {
	ns1, ns2, ns3 := l.members()
	l.begin()
	ns2.Stop()
	ns3.Stop()
	ns1.restart()
	return ns1
}

// forked returns a former primary and its successor. The change was made while the former was cut off.
func (l *lab) forked(change func(former *server)) (former, primary *server) {
	former, primary, _ = l.members(acceptsUpdates)
	for _, s := range l.servers {
		s.zone(twoSites...)
	}
	l.begin()
	l.setLinks(former, false)
	change(former)
	primary.eventually("geodns promote")
	l.must(primary.add("later A 192.0.2.2"))
	l.setLinks(former, true)
	return former, primary
}
