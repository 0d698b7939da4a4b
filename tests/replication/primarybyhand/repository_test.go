package primarybyhand

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
)

// This file has the git repository of TestOneHistory, and the acts in which checkouts differ when the primary changes.
// Each server follows a branch of its own, so that the test decides which commit a pull brings.

var lateFaults = strings.Fields("late-grant@member late-zone@member late-rollback@member hand-edit@member restore-zone@member late-catalog@member")

// lateChanges has each of those faults, so that every run tries them.
const lateChanges = "late-grant@1.187 late-rollback@2.3 hand-edit@1.1 late-zone@1.1 restore-zone@2.66 late-catalog@1.1"

func (h *history) createRepository() {
	h.repository = h.newServer("repository", "")
	h.repository.MustShell("git init -qb main")
	for _, s := range h.servers {
		s.MustShell(fmt.Sprintf(`git init -qb main; git remote add origin %[1]s; echo %[1]s/.git/objects >.git/objects/info/alternates
			git config branch.main.remote origin; git config branch.main.merge refs/heads/%[2]s`, h.repository.Dir, s.Name))
	}
}

// record makes a commit, which no server has yet.
func (h *history) record(next commit) {
	if len(h.commits) > 0 {
		h.logChanges(h.head(), next)
	}
	next.writeZones(h.repository)
	h.repository.Write("geodns.yaml", next.config(h.cluster)+h.catalogSection+h.fleetSection())
	id := h.repository.MustShell("git add -A; git commit -qm change --allow-empty; git rev-parse HEAD")
	h.ids = append(h.ids, strings.TrimSpace(id))
	h.commits = append(h.commits, next)
}

func (h *history) fleetSection() string {
	text := strings.ReplaceAll(h.list(), "signer: false", "signer: true")
	if h.withEtcd {
		text += "  etcd: {built-in: true}\n"
	}
	return text
}

func (h *history) logChanges(before, next commit) {
	prefix := fmt.Sprint("  commit ", len(h.commits))
	if !slices.Equal(before.zones(), next.zones()) {
		h.Logf("%s has the zones %q", prefix, next.zones())
	}
	for _, zone := range next.zones() {
		if was, is := before[zone].records(), next[zone].records(); !slices.Equal(was, is) {
			h.Logf("%s of %s: deletes %q, adds %q", prefix, zone, without(was, is), without(is, was))
		}
		if before[zone].granted != next[zone].granted {
			h.Logf("%s of %s: takes updates: %t", prefix, zone, next[zone].granted)
		}
	}
}

// offer moves a server's branch to a commit, which its next pull brings.
func (h *history) offer(s *server, index int) {
	h.must(os.WriteFile(h.repository.Path(".git/refs/heads/"+s.Name), []byte(h.ids[index]+"\n"), 0o600))
	h.checkouts[s] = index
}

// fetchCommit checks out a commit with git alone, so a running server is not told.
func (h *history) fetchCommit(s *server, index int) {
	h.offer(s, index)
	s.MustShell("git reset -q --hard " + h.ids[index])
}

func (h *history) fetch(s *server) { h.fetchCommit(s, len(h.commits)-1) }

// pull brings the newest commit. On a secondary, geodns pull would only add its checks.
func (h *history) pull(s *server) {
	byHand := h.random.IntN(2) == 0
	switch {
	case s != h.primary:
		h.fetch(s)
		if !byHand {
			s.reload()
		}
	case byHand:
		h.fetch(s)
		h.runPull()
	default:
		h.offer(s, len(h.commits)-1)
		h.runPull()
	}
}

// changeable returns the zones that may gain or lose their grant.
func (h *history) changeable() []string { return without(h.head().zones(), dynamicZones) }

// regranted returns a commit that adds or removes grants, and may edit the files too.
func (h *history) regranted() commit {
	next := maps.Clone(h.head())
	if h.sometimes("the files change too") {
		next = next.edited(h.random)
	}
	for _, zone := range h.changeable() {
		z := next[zone]
		z.granted = !z.granted
		next[zone] = z
	}
	return next
}

// switchedInService returns a commit that adds or removes "alias: in-service" in all zones.
func (h *history) switchedInService() commit {
	next := maps.Clone(h.head())
	for zone, z := range next {
		z.inService = !z.inService
		next[zone] = z
	}
	return next
}

// extraZones are the zones that commits add, remove and restore.
var extraZones = []string{"first.example.", "second.example."}

// rezoned returns a commit that adds one of extraZones, or removes it if it is there.
func (h *history) rezoned() commit {
	next := maps.Clone(h.head())
	zone := extraZones[max(0, h.random.IntN(4)-2)] // mostly the first, so that it often returns
	if _, exists := next[zone]; exists {
		delete(next, zone)
		return next
	}
	next[zone] = h.added(zone)
	return next
}

// added returns the content of a zone that is new or returns. A signed zone stays signed, because only a person can
// tell whether its parent still has a DS.
func (h *history) added(zone string) zoneContent {
	z := zoneContent{granted: h.sometimes("the zone takes updates"), signed: h.sometimes("the zone is signed")}
	for _, earlier := range h.commits {
		if was, existed := earlier[zone]; existed {
			z.returns = was.returns + 1
			z.signed = z.signed || was.signed
		}
	}
	return z
}

// restoreZone removes a zone that has had updates, and lets another primary bring it back.
func (h *history) restoreZone(successor *server) {
	zone := extraZones[0]
	with, lacking := maps.Clone(h.head()), maps.Clone(h.head())
	z, exists := with[zone]
	if !exists {
		z = h.added(zone)
	}
	z.granted = true
	with[zone] = z
	delete(lacking, zone)
	h.push(with)
	h.compare()
	h.apply(h.addition("before-removal", zone), h.primary, h.lone)
	h.compare()
	h.pushLate(lacking, successor)
	h.pull(h.primary)
	h.compare()
	z.returns++
	with = maps.Clone(h.head())
	with[zone] = z
	h.push(with, h.servers[h.random.IntN(len(h.servers))])
}

// confirmRemoval accepts all removals, and waits until the members know. Otherwise one of them would keep the
// warning if the primary were lost in the next second.
func (h *history) confirmRemoval() {
	h.primary.MustRun("reload", "--force")
	for _, s := range h.connected() {
		h.awaitProblem(s, problem.RiskyChange, false)
	}
}

// resetRestored undoes the earlier updates of the zones that have just returned. Only a primary that has removed
// a zone itself still has those updates, so the fleet and the lone server may differ.
func (h *history) resetRestored(before commit) {
	served := h.commits[h.loaded]
	for _, zone := range served.zones() {
		z := served[zone]
		if was, stayed := before[zone]; !z.granted || z.returns == 0 || (stayed && was.returns == z.returns) {
			continue
		}
		m := new(dns.Msg).SetUpdate(zone)
		m.RemoveName(h.parse(zone, "before-removal 60 A "+added))
		for host := range hosts {
			m.RemoveName(h.parse(zone, hostRecord(host, 0, false)))
		}
		m.Insert(h.parse(zone, strings.Join(z.records(), "\n")))
		h.apply(m, h.primary, h.lone)
	}
}

// rollBack pushes a commit that some secondaries miss, and undoes it in each zone.
func (h *history) rollBack(missing ...*server) {
	h.pull(h.primary)
	h.compare()
	var undo []func()
	for _, s := range []*server{h.primary, h.lone} {
		for _, zone := range h.head().zones() {
			serial := fmt.Sprint(s.serial(zone))
			h.overridden[zone] = true
			h.rolledBack[zone] = true
			undo = append(undo, func() { s.MustRun("zone", "rollback", zone, serial) })
		}
	}
	h.push(h.head().edited(h.random), slices.DeleteFunc(missing, func(s *server) bool { return s == h.primary })...)
	h.compare()
	for _, rollBack := range undo {
		rollBack()
	}
	h.compare()
}

// succeed makes s the primary. It pulls before that, or only afterwards.
func (h *history) succeed(s *server) {
	if h.sometimes("the primary is lost") {
		h.takeOver(s)
	} else {
		h.replace(s)
	}
}

// pushLate pushes a commit that either the primary or its successor misses.
func (h *history) pushLate(next commit, successor *server) {
	missing := successor
	if h.sometimes("the primary misses the commit") {
		missing = h.primary
	}
	h.push(next, missing)
	h.update(h.primary)
	h.compare() // without etcd, an update that has not left the primary is lost with it
	h.succeed(successor)
}

func (h *history) grantLate(s *server)       { h.pushLate(h.regranted(), s) }
func (h *history) changeZonesLate(s *server) { h.pushLate(h.rezoned(), s) }

// switchCatalogLate turns catalog.produce on and off, and the primary changes in between each time.
func (h *history) switchCatalogLate(successor *server) {
	for _, section := range []string{"catalog: {produce: catalog.example}\n", ""} {
		former := h.primary
		h.catalogSection = section
		h.pushLate(h.head().edited(h.random), successor)
		for _, s := range h.servers {
			h.pull(s)
			s.reload()
		}
		h.awaitCatalog(section != "")
		h.compare()
		successor = former
	}
}

// awaitCatalog waits until each server has only the catalog in force. A member that misses both switches keeps a
// copy whose serial is above that of the new catalog.
func (h *history) awaitCatalog(isProduced bool) {
	h.await("each server has switched to the catalog", func(s *server) error {
		out, err := s.Run("zone", "status")
		isSwitched := strings.Contains(out, "catalog.example") == isProduced && strings.Contains(out, "catalog.geodns.invalid") != isProduced
		return unless(isSwitched, fmt.Sprint(out, err))
	})
}

func (h *history) rollBackLate(s *server) {
	h.pull(s)
	h.rollBack(s)
	h.succeed(s)
}

// editByHand adds a name in the primary's checkout. The next primary gives that up when it pulls, and must say so.
func (h *history) editByHand(s *server) {
	former, zone := h.primary, firstZones[h.random.IntN(len(firstZones))]
	h.pull(former)
	h.compare()
	edited := maps.Clone(h.head())
	z := edited[zone]
	z.byHand = true
	edited[zone] = z
	for _, on := range []*server{former, h.lone} {
		edited.writeZones(on)
		on.reload()
	}
	h.awaitAnswer(handLabel+"."+zone, added)
	h.succeed(s)
	h.pull(s)
	h.fetch(former)
	h.await("the status names the edit that was given up", func(s *server) error {
		exports := fmt.Sprint(s.problems(problem.Exported))
		// There may be more names, because any edit of a file also brings back those that were rolled back.
		return unless(strings.Contains(exports, "("+handLabel+"."+zone), exports)
	}, s)
	h.deleteExports(zone)
}
