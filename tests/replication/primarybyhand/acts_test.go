package primarybyhand

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/tests/harness"
)

// acts lists what can happen in a history. Each act begins and ends with all servers running and connected.
var acts = map[string]func(*history, *server){
	"commit":         func(h *history, _ *server) { h.push(h.head().edited(h.random)) },
	"missed-commit":  func(h *history, s *server) { h.push(h.head().edited(h.random), s) },
	"revert":         (*history).revert,
	"grant":          func(h *history, s *server) { h.push(h.regranted(), s) },
	"zone":           func(h *history, s *server) { h.push(h.rezoned(), s) },
	"in-service":     func(h *history, s *server) { h.push(h.switchedInService(), s) },
	"rollback":       func(h *history, s *server) { h.rollBack(s) },
	"late-grant":     (*history).grantLate,
	"late-zone":      (*history).changeZonesLate,
	"late-rollback":  (*history).rollBackLate,
	"late-catalog":   (*history).switchCatalogLate,
	"restore-zone":   (*history).restoreZone,
	"cut-off":        (*history).cutOffAfterCommit,
	"hand-edit":      (*history).editByHand,
	"clear":          (*history).deleteHosts,
	"pull":           (*history).pull,
	"update":         (*history).update,
	"backup":         (*history).backUp,
	"restart":        func(h *history, s *server) { s.Kill(); h.boot(s) },
	"restart-all":    (*history).restartAll,
	"upgrade":        (*history).upgrade,
	"wipe":           (*history).wipe,
	"damage":         (*history).damage,
	"restore":        (*history).restore,
	"restore-alone":  (*history).restoreAlone,
	"fork-by-commit": (*history).forkByCommit,
	"fork-by-update": (*history).forkByUpdate,
	"switchover":     (*history).promote,
	"stale":          (*history).promoteStale,
	"newer":          (*history).promoteNewer,
	"takeover":       (*history).takeOver,
	"late-takeover":  (*history).takeOverLate,
	"partition":      (*history).partition,
}

var (
	everyday    = strings.Fields("commit missed-commit missed-commit revert pull update update update backup grant zone zone rollback in-service")
	mainFaults  = strings.Fields("damage@0 restore@0 fork-by-commit@0 stale@member newer@member partition@member")
	otherFaults = strings.Fields(`restart@0 restart-all@0 wipe@0 restore-alone@0 fork-by-update@0
		restart@member wipe@member damage@member restore@member switchover@member takeover@member late-takeover@member cut-off@member`)
	// faultsWithEtcd leaves out what needs --force, or a primary that acknowledges updates alone.
	faultsWithEtcd = strings.Fields(`restart@0 wipe@0 restore@0 restart@member wipe@member restore@member stale@member newer@member
		takeover@member cut-off@member cut-off@member late-grant@member late-zone@member restore-zone@member
		late-catalog@member`)
)

func (h *history) head() commit { return h.commits[len(h.commits)-1] }

// push adds a commit, which the connected servers pull, except for those that miss it.
func (h *history) push(next commit, missing ...*server) {
	h.record(next)
	for _, s := range h.connected() {
		if !slices.Contains(missing, s) {
			h.pull(s)
		}
	}
}

// revert undoes the last commit's edits of records.
func (h *history) revert(missing *server) {
	next := maps.Clone(h.head())
	for zone, earlier := range h.commits[max(0, len(h.commits)-2)] {
		if z, stays := next[zone]; stays {
			z.hosts = earlier.hosts
			next[zone] = z
		}
	}
	h.push(next, missing)
}

func (h *history) deleteHosts(*server) {
	next := commit{}
	for zone, z := range h.head() {
		next[zone] = zoneContent{granted: z.granted, signed: z.signed, returns: z.returns}
	}
	h.push(next)
}

// update changes each zone for which both the primary and the lone server have a grant.
func (h *history) update(s *server) {
	served, own := h.commits[h.loaded], h.commits[h.checkouts[h.primary]]
	for _, zone := range served.zones() {
		if served[zone].granted && own[zone].granted {
			h.apply(h.randomUpdate(h.random, zone), s, h.lone)
			h.overridden[zone] = true
		}
	}
}

// work makes changes while a server is away.
func (h *history) work() {
	h.update(h.primary)
	if h.random.IntN(2) == 0 {
		h.push(h.head().edited(h.random))
	}
	h.compare()
}

// upgrade restarts each server of another release with the binary under test.
func (h *history) upgrade(*server) {
	for _, s := range h.servers {
		if s.Binary != target.Binary {
			s.Kill()
			s.Binary = target.Binary
			s.Start()
			h.compare()
		}
	}
}

// boot starts a server, which may get a new commit first.
func (h *history) boot(s *server) {
	if h.sometimes(s.Name + " pulls a new commit before it starts") {
		h.record(h.head().edited(h.random))
		h.fetch(s)
	}
	s.Start()
}

func (h *history) restartAll(*server) {
	for _, s := range h.servers {
		s.Kill()
	}
	for _, i := range h.random.Perm(len(h.servers)) {
		h.boot(h.servers[i])
	}
}

// backUp takes a snapshot of a running server's disk.
func (h *history) backUp(s *server) {
	s.Remove("backup")
	s.Signal(syscall.SIGSTOP)
	harness.MustRun(h.T, "cp", "-a", s.Path("state"), s.Path("backup"))
	s.Signal(syscall.SIGCONT)
	h.backedUp[s] = h.checkouts[s]
}

func (h *history) wipe(s *server) {
	s.Kill()
	s.Remove("state")
	h.boot(s)
}

func (h *history) restore(s *server) {
	s.Kill()
	s.Remove("state")
	harness.MustRun(h.T, "cp", "-a", s.Path("backup"), s.Path("state"))
	if h.sometimes("the checkout is restored too") {
		h.fetchCommit(s, h.backedUp[s])
	}
	s.Start()
}

// damage corrupts the last update in a store, or the records of the files, or the whole store.
func (h *history) damage(s *server) {
	const store = "state/geodns.db"
	label := []string{h.mark(h.primary, h.lone), "constant", ""}[h.random.IntN(3)]
	h.Logf("  damaging %s", cmp.Or(label, "everything"))
	h.compare()
	h.await("the store has "+label, func(s *server) error {
		data, err := os.ReadFile(s.Path(store))
		return cmp.Or(err, unless(bytes.Contains(data, []byte(label)), "not found"))
	}, s)
	s.Kill()
	data, err := os.ReadFile(s.Path(store))
	h.must(err)
	if label == "" {
		clear(data)
	} else {
		data = bytes.ReplaceAll(data, []byte(label), []byte("x"+label[1:]))
	}
	s.Write(store, string(data))
	h.boot(s)
}

// isolate cuts a server off while do runs.
func (h *history) isolate(s *server, do func()) {
	// Two primaries would make different keys for a new zone, and only a person may choose between those.
	for zone, z := range h.head() {
		if z.signed && !h.commits[h.loaded][zone].signed {
			h.pull(h.primary)
			h.compare()
		}
	}
	s.setLink(false)
	h.cutOff = s
	do()
	h.cutOff = nil
	s.setLink(true)
}

// restoreAlone starts a restored server three times before it meets the others.
func (h *history) restoreAlone(s *server) {
	h.isolate(s, func() {
		h.restore(s)
		for range 2 {
			s.Kill()
			s.Start()
		}
	})
}

// fork restores the primary from a backup of its own term, and forces it to write while it is cut off.
func (h *history) fork(afterBackup, afterRestore func()) {
	s := h.primary
	h.push(h.head().edited(h.random))
	h.mark(s, h.lone) // an acknowledged update is on disk
	h.compare()
	h.awaitProblem(s, problem.FileHeld, false)
	h.backUp(s)
	afterBackup()
	h.isolate(s, func() {
		h.restore(s)
		s.MustRun("promote", "--force")
		afterRestore()
	})
}

// commitAlone makes a cut-off primary load a commit, which does not count yet.
func (h *history) commitAlone() {
	h.record(h.head().edited(h.random))
	h.fetch(h.primary)
	h.primary.reload()
}

// forkByCommit gives the members updates, and the primary only commits, so nothing may be lost.
func (h *history) forkByCommit(*server) {
	var label string
	h.fork(func() {
		label = h.mark(h.primary, h.lone)
		h.work()
	}, func() {
		for range 1 + h.random.IntN(4) {
			h.commitAlone()
		}
	})
	for _, zone := range dynamicZones {
		h.awaitAnswer(label+"."+zone, added)
	}
}

// branch is the dynamic zones of a primary after updates that the lone server has not seen.
type branch struct {
	labels  []string
	records map[string][]dns.RR
}

func (h *history) newBranch() branch {
	b := branch{records: map[string][]dns.RR{}}
	for range 1 + h.random.IntN(3) {
		b.labels = append(b.labels, h.mark(h.primary))
	}
	for _, zone := range dynamicZones {
		records, err := h.primary.transfer(zone)
		h.must(err)
		b.records[zone] = records
	}
	return b
}

// forkByUpdate gives both sides updates. Either may win, and the status must name the other's.
func (h *history) forkByUpdate(*server) {
	var kept, lost branch
	h.fork(func() {
		kept = h.newBranch()
		for zone, records := range kept.records {
			h.await("all have the updates", func(*server) error { return h.agree(zone, records) }, h.primary)
		}
	}, func() { lost = h.newBranch() })
	for _, zone := range dynamicZones {
		h.await("all serve one branch of "+zone, func(*server) error {
			first := h.agree(zone, kept.records[zone])
			if first == nil {
				return nil
			}
			kept, lost = lost, kept
			second := h.agree(zone, kept.records[zone])
			return unless(second == nil, errors.Join(first, second))
		}, h.primary)
		for _, label := range kept.labels {
			h.apply(h.addition(label, zone), h.lone)
		}
		h.awaitNamed(h.primary, zone, lost.labels[0]+"."+zone, lost.records[zone])
	}
	h.deleteExports(dynamicZones...)
}

// deleteExports ends the warnings about zones in which the act has lost something, as the runbook says.
func (h *history) deleteExports(zones ...string) {
	h.compare()
	for _, s := range h.servers {
		for _, zone := range zones {
			for _, path := range s.files("state/exported/" + zone + "*.zone") {
				h.must(os.RemoveAll(path))
			}
		}
	}
}

// promote repeats the command, because it is refused while another server still hears a lost primary.
func (h *history) promote(s *server) {
	h.await("it is promoted", func(s *server) error { _, err := s.Run("promote"); return err }, s)
	h.primary = s
	h.awaitRoles()
	h.load()
}

// promoteStale promotes a server that has missed a pull.
func (h *history) promoteStale(s *server) {
	h.push(h.head().edited(h.random), s)
	h.update(h.primary)
	h.promote(s)
}

// promoteNewer promotes a server that has missed one pull, and then got a commit that the primary has missed.
func (h *history) promoteNewer(s *server) {
	h.push(h.head().edited(h.random), s)
	h.update(h.primary)
	h.push(h.head().edited(h.random), h.primary)
	h.promote(s)
}

// replace promotes s in place of a lost primary. The operator may forget to pull first.
func (h *history) replace(s *server) {
	if h.sometimes(s.Name + " pulls") {
		h.fetch(s)
	}
	h.promote(s)
	h.work()
}

func (h *history) takeOver(s *server) {
	former := h.primary
	former.Kill()
	h.replace(s)
	if h.sometimes(former.Name + " returns from its backup") {
		h.restore(former)
	} else {
		former.Start()
	}
}

// takeOverLate promotes a server that was down, so that only the third one has the last changes.
func (h *history) takeOverLate(s *server) {
	former := h.primary
	s.Kill()
	h.work()
	former.Kill()
	third := h.connected()[0]
	s.Start()
	h.await("it hears "+third.Name, func(s *server) error {
		status, err := s.status()
		return cmp.Or(err, unless(hears(status.Role, third), status.Role))
	}, s)
	h.replace(s)
	former.Start()
}

// cutOffAfterCommit replaces a primary that is cut off, and has loaded a commit since. Nothing is lost: git has the
// commit, and with fleet.etcd, the primary cannot acknowledge the update that it stores.
func (h *history) cutOffAfterCommit(s *server) {
	h.isolate(h.primary, func() {
		h.commitAlone()
		if h.withEtcd && h.primary.send(h.addition("unacknowledged", origin)) == nil {
			h.Fatalf("%s acknowledged an update while it was cut off, want SERVFAIL", h.primary.Name)
		}
		h.replace(s)
	})
}

// partition replaces a primary that is cut off, and has acknowledged updates since.
func (h *history) partition(s *server) {
	var lost branch
	h.isolate(h.primary, func() {
		for _, zone := range dynamicZones {
			h.apply(h.randomUpdate(h.random, zone), h.primary)
		}
		if h.sometimes("the cut-off primary loads a commit") {
			h.commitAlone()
		}
		lost = h.newBranch()
		h.replace(s)
	})
	for _, zone := range dynamicZones {
		h.awaitNamed(s, zone, lost.labels[0]+"."+zone, lost.records[zone])
	}
	h.deleteExports(dynamicZones...)
}
