package chaos

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// fault breaks something at a server's site, and returns the repair.
type fault func(*run, *server) (repair func())

const store = "state/geodns.db"

var (
	// surroundings leave the process running.
	surroundings = []fault{(*run).losePackets, (*run).partition, (*run).failNode, (*run).fillDisk, (*run).stepClock, (*run).deleteFile, (*run).damageFile}
	// fleetFaults are further surroundings for the long run.
	fleetFaults = []fault{(*run).blind, (*run).rotateKeys, (*run).stallLog}
	// outages interrupt it.
	outages = []fault{(*run).kill, (*run).terminate, (*run).upgrade, (*run).freeze, (*run).deleteCopy, (*run).damageCopy}
)

func pick[T any](r *run, list ...T) T { return list[r.random.IntN(len(list))] }

// drop drops packets between sites. The checker still reaches every server.
func (r *run) drop(matches ...string) func() {
	script := "add table ip chaos; add chain ip chaos links { type filter hook forward priority 0; }"
	for _, m := range matches {
		script += "; add rule ip chaos links " + m + " drop"
	}
	r.locked(func() { r.lossy = true })
	harness.MustRun(r.t, "nft", script)
	return func() {
		harness.MustRun(r.t, "nft", "flush table ip chaos")
		r.locked(func() { r.lossy = false })
	}
}

func (r *run) losePackets(*server) func() {
	percent := pick(r, 5, 20, 40)
	r.note("packet loss", percent, "%")
	return r.drop(fmt.Sprint("numgen random mod 100 < ", percent))
}

func (r *run) partition(s *server) func() {
	link := fmt.Sprint("c", network, s.Name)
	from, to := "iifname "+link, "oifname "+link
	matches := pick(r, []string{from, to}, []string{from}, []string{to})
	r.note("partition", s, matches)
	return r.drop(matches...)
}

func (r *run) failNode(s *server) func() {
	how := pick(r, "refuses", "hangs", "returns 500")
	r.note("node failure", nodeAddress(s.id), how)
	r.setDead(s.id, true)
	switch how {
	case "refuses":
		must(r.t, s.node.Close())
	case "hangs":
		s.response.Store("")
	default:
		s.response.Store("500 Broken")
	}
	return func() {
		for _, other := range r.servers {
			r.await("the dead node is left out", func() error {
				return unless(!strings.Contains(r.view(other.id).last[probed].value, nodeAddress(s.id)), other)
			})
		}
		r.setDead(s.id, false)
		_ = s.node.Close()
		s.startNode(r.checker)
	}
}

// stallLog also fails a node, which must leave the answers before the log moves again. It excuses nothing.
func (r *run) stallLog(s *server) func() {
	r.note("stuck log", s)
	s.logPipe.Stall()
	repairNode := r.failNode(s)
	return func() {
		repairNode()
		s.logPipe.Resume()
	}
}

func (r *run) fillDisk(s *server) func() {
	r.note("full disk", s)
	resize := func(size uint64) {
		must(r.t, syscall.Mount("none", s.Path("state"), "tmpfs", syscall.MS_REMOUNT, fmt.Sprint("size=", size)))
	}
	var disk syscall.Statfs_t
	must(r.t, syscall.Statfs(s.Path("state"), &disk))
	resize((disk.Blocks-disk.Bfree)*uint64(disk.Bsize) + 4<<20) // less to fill
	harness.Fill(r.t, s.Path("state/filler"))
	s.full = true
	return func() {
		must(r.t, os.Remove(s.Path("state/filler")))
		resize(1 << 30)
		// A store that could not be created or rebuilt at startup stays closed until a restart.
		if log := s.WholeLog()[s.roundStart:]; strings.Contains(log, "store-open-failed") && r.view(s.id).excuses[updated]&unavailable != 0 {
			r.note("restart to open the store", s)
			r.halt(s, (*server).Stop)()
		}
		s.full = false
	}
}

// stepClock steps the clock within or beyond TSIG's five minutes. A restart also steps it back.
func (r *run) stepClock(s *server) func() {
	return r.stepClockBy(s, pick(r, 2*time.Minute, time.Hour, 48*time.Hour)*pick[time.Duration](r, 1, -1))
}

// drainWithSlowClocks sets clocks back to before a drain began. It must stay in force.
func (r *run) drainWithSlowClocks() {
	for r.startChanges()(); drainedIn(r.versions[drained]) < 0; {
		r.startChanges()()
	}
	r.halt(r.current(), (*server).Kill)() // the drain now comes from the store
	r.settle()
	defer r.stepClockBy(r.current(), -2*time.Minute)()
	defer r.stepClockBy(r.servers[2], -2*time.Minute)()
	r.change(edited)
	r.settle()
}

// missEveryNotify makes a secondary refuse a NOTIFY until the primary has given up. It must catch up
// without another change.
func (r *run) missEveryNotify() {
	repair := r.stepClockBy(r.servers[2], -time.Hour)
	r.change(updated)
	time.Sleep(20 * time.Second) // the last attempt is sent after 15 s
	repair()
	r.settle()
}

func (r *run) stepClockBy(s *server, offset time.Duration) func() {
	if err := s.SetClock(offset); err != nil {
		r.note("SKIPPED clock step", err)
		return func() {}
	}
	r.note("clock step", s, offset)
	r.await("the clock has stepped", func() error { return s.hasOffset(offset) })
	return func() { must(r.t, s.SetClock(0)) }
}

// holdFile suspends edits, and returns the zone file's text and a function that restores it.
func (r *run) holdFile() (string, func()) {
	r.file.Lock()
	text, err := os.ReadFile(r.current().Path(zoneFile(fileZone)))
	must(r.t, err)
	return string(text), func() {
		r.current().Write(zoneFile(fileZone), string(text))
		r.file.Unlock()
	}
}

// deleteFile removes a zone from the primary. The secondaries must keep serving it.
func (r *run) deleteFile(*server) func() {
	r.note("deleted zone file")
	_, restore := r.holdFile()
	r.excuse(r.current().id, unavailable, edited, drained, probed, failover)
	must(r.t, os.Remove(r.current().Path(zoneFile(fileZone))))
	return restore
}

func (r *run) damageFile(*server) func() {
	text, restore := r.holdFile()
	text = pick(r, "", text[:strings.Index(text, "entry")], text+"log 60 A 192.0.2.1\nlog 60 A 192.0.\x00\x00")
	r.note("damaged zone file", len(text), "octets")
	r.current().Write(zoneFile(fileZone), text)
	return restore
}

// halt stops a server and returns the function that starts it.
func (r *run) halt(s *server, stop func(*server)) func() {
	// On a full disk, edits and transfers are served without being stored. Updates are not.
	if s.full && s == r.current() {
		r.excuse(r.current().id, older|renumbered, edited, drained, probed, failover)
	} else if s.full {
		r.excuse(s.id, older|renumbered)
	}
	stop(s)
	r.locked(func() { r.views[s.id].streaks = [sites]streak{} })
	return func() { s.Launch() }
}

// mortal returns s, or the primary in place of ns3. That runs throughout, so that leaks add up.
func (r *run) mortal(s *server) *server { return r.servers[s.id%2] }

func (r *run) kill(s *server) func() {
	r.note("kill", r.mortal(s))
	return r.halt(r.mortal(s), (*server).Kill)
}

func (r *run) terminate(s *server) func() {
	r.note("restart", r.mortal(s))
	return r.halt(r.mortal(s), (*server).Stop)
}

// upgrade replaces a server's process. Unlike a restart, it may lose nothing even on a full disk, so
// nothing is excused.
func (r *run) upgrade(s *server) func() {
	s = r.mortal(s)
	text, err := body(s.control.Post("http://geodns/v1/upgrade", "", nil))
	r.locked(func() { r.views[s.id].streaks = [sites]streak{} })
	if err != nil && (s.full || strings.Contains(text, "isolated")) {
		r.note("refused upgrade", s, text)
		return func() {}
	}
	must(r.t, err)
	r.note("upgrade", s)
	var result struct{ PID int }
	must(r.t, json.Unmarshal([]byte(text), &result))
	defer s.Follow(result.PID) // the test becomes its parent when the old process exits
	must(r.t, s.AwaitExit())
	return func() {}
}

func (r *run) freeze(s *server) func() {
	r.note("freeze", s)
	s.frozen = true
	s.Signal(syscall.SIGSTOP)
	return func() {
		s.frozen = false
		s.Signal(syscall.SIGCONT)
	}
}

// deleteCopy deletes the store of a running secondary, which is killed later.
func (r *run) deleteCopy(*server) func() {
	s := r.servers[1]
	r.note("deleted store", s)
	r.deleteStore(s)
	return func() {
		r.excuse(s.id, older|renumbered|unavailable)
		r.halt(s, (*server).Kill)()
	}
}

func (r *run) damageCopy(*server) func() {
	s := r.servers[1]
	r.note("damaged store", s)
	start := r.halt(s, (*server).Kill)
	r.excuse(s.id, older|renumbered|unavailable)
	r.damageStore(s)
	return start
}

func (r *run) deleteStore(s *server) {
	files, _ := filepath.Glob(s.Path(store + "*"))
	for _, file := range files {
		must(r.t, os.RemoveAll(file))
	}
}

// damageStore truncates the store, or flips bits all over it.
func (r *run) damageStore(s *server) {
	stride, truncate := 500+r.random.IntN(20000), pick(r, true, false, false)
	f, err := os.OpenFile(s.Path(store), os.O_RDWR, 0)
	must(r.t, err)
	defer f.Close()
	if truncate {
		must(r.t, f.Truncate(int64(stride)))
		return
	}
	data, err := os.ReadFile(s.Path(store))
	must(r.t, err)
	for at := stride; at < len(data); at += stride {
		if data[at] != 0 { // a hole can't be written on a full disk
			_, err := f.WriteAt([]byte{data[at] ^ 0x10}, int64(at))
			must(r.t, err)
		}
	}
}

// losePrimaryStore brings the primary back with an older, deleted or damaged store. The
// secondaries must keep every update and edit, until the primary is rebuilt from one of them.
func (r *run) losePrimaryStore(how string) {
	s := r.current()
	r.note(how + " store on the primary")
	if how == "older" {
		start := r.halt(s, (*server).Kill)
		harness.MustRun(r.t, "cp", "-aT", s.Path("state"), s.Path("backup"))
		start()
		finish := r.startChanges()
		r.progress()
		finish()
		r.settle()
	}
	start := r.halt(s, (*server).Kill)
	r.excuse(r.current().id, older|renumbered|unavailable)
	r.excuseAll(older, drained)
	if how == "damaged" {
		r.damageStore(s)
	} else {
		r.deleteStore(s)
	}
	if how == "older" {
		harness.MustRun(r.t, "cp", "-aT", s.Path("backup"), s.Path("state"))
		must(r.t, os.RemoveAll(s.Path("backup")))
	}
	start()
	r.progress()
	r.rebuildPrimary()
}

// rebuildPrimary starts the primary with a new store and a secondary's copy of the update zone.
// A drain comes back only if a secondary responds within start-wait, so it is cancelled either way.
func (r *run) rebuildPrimary() {
	s := r.current()
	start := r.halt(s, (*server).Stop)
	export, err := body(r.servers[2].control.Get("http://geodns/v1/zones/" + updateZone + "/export"))
	must(r.t, err)
	var text strings.Builder
	for _, rr := range records(updateZone, export) {
		if soa, ok := rr.(*dns.SOA); ok {
			soa.Serial += 10
		}
		fmt.Fprintln(&text, rr)
	}
	s.Write(zoneFile(updateZone), text.String())
	r.deleteStore(s)
	last := r.versions[drained]
	r.versions[drained] = 0
	r.submit(drained, poolBut(-1))
	if start(); drainedIn(last) >= 0 {
		r.await("the drain is cancelled", func() error { return r.drain(last + 1) })
	}
	r.settle()
}
