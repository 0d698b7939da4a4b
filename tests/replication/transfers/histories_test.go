package transfers

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// These tests give BIND, NSD and Knot copies from another history than the primary's.

const (
	staticZone  = "static.example."
	strictZone  = "strict.example."
	dynamicZone = "dynamic.example."
	ownCatalog  = "catalog.example."
)

// history is a primary with three outside secondaries, and what its operator has put into the zones.
type history struct {
	t           *testing.T
	main        *server
	secondaries []*server
	serials     map[string]uint32   // of the files
	hosts       map[string][]string // in the files
	updates     []string            // the acknowledged hosts of dynamicZone
	count       int                 // of the hosts so far
}

func historyZones() []string { return []string{staticZone, strictZone, dynamicZone} }

func hostsText(serial uint32, hosts ...string) string {
	text := fmt.Sprintf("$TTL 60\n@ SOA ns1 hostmaster %d 3600 600 604800 60\n@ NS ns1\nns1 A 192.0.2.53\n", serial)
	for _, host := range hosts {
		text += host + " A 192.0.2.1\n"
	}
	return text
}

func newHistory(t *testing.T) *history {
	t.Parallel()
	n := newNetwork(t)
	h := &history{t: t, serials: map[string]uint32{}, hosts: map[string][]string{}}
	files, copies := map[string]string{"other.example": hostsText(1)}, map[string]string{"catalog.example": ""}
	for _, zone := range historyZones() {
		h.serials[zone] = 10
		files[strings.TrimSuffix(zone, ".")] = hostsText(10)
		copies[strings.TrimSuffix(zone, ".")] = ""
	}
	h.main = n.geodns(1, setup{
		zones: files, notify: []int{bindHost, 3, 4},
		more: "catalog: {produce: catalog.example}\n" +
			"zone: {strict.example: {serial: strict}, dynamic.example: {updates: [{key: " + updName + "}]}}\n",
	})
	follower := role{zones: copies, primary: 1}
	h.secondaries = []*server{n.peer(harness.BIND, bindHost, follower), n.peer(harness.NSD, 3, follower), n.peer(harness.Knot, 4, follower)}
	h.awaitCopies(append(historyZones(), ownCatalog)...)
	return h
}

func (h *history) newHost() string {
	h.count++
	return fmt.Sprint("h", h.count)
}

// save writes a zone's file. A running primary may refuse it.
func (h *history) save(zone string, serial uint32) {
	h.serials[zone] = serial
	h.main.Write("zones/"+zone+"zone", hostsText(serial, h.hosts[zone]...))
	if h.main.Group != 0 {
		_, _ = h.main.RunWithConfig("reload")
	}
}

func (h *history) edit(zone string, serial uint32) {
	h.hosts[zone] = append(h.hosts[zone], h.newHost())
	h.save(zone, serial)
}

func (h *history) update() (accepted bool) {
	host := h.newHost()
	rr, _ := dns.NewRR(host + "." + dynamicZone + " 60 A 192.0.2.1")
	m := new(dns.Msg).SetUpdate(dynamicZone)
	m.Insert([]dns.RR{rr})
	rcode, err := send(h.main.at(), "tcp", m)
	if err != nil {
		h.t.Fatal(err)
	}
	if rcode == dns.RcodeSuccess {
		h.updates = append(h.updates, host)
	}
	return rcode == dns.RcodeSuccess
}

// whileStopped runs a script between a clean stop and a start.
func (h *history) whileStopped(script string) {
	h.main.Stop()
	h.main.MustShell(script)
	h.main.boot()
}

const (
	backUp  = "cp -a store backup"
	restore = "rm -r store; cp -a backup store"
)

// findFault returns "" if all servers have the same version of a zone, with the hosts of the file and of the updates.
func (h *history) findFault(zone string) string {
	want := h.hosts[zone]
	if zone == dynamicZone {
		want = slices.Concat(want, h.updates)
	}
	ours, err := axfr(h.main.at(), zone)
	if err != nil {
		return err.Error()
	}
	for _, host := range want {
		if !ours.records[host+"."+zone+" 60 IN A 192.0.2.1"] {
			return "the primary lacks " + host
		}
	}
	for _, s := range h.secondaries {
		if c, err := axfr(s.at(), zone); err != nil || c.serial != ours.serial || !maps.Equal(c.records, expectedAt(s, ours.records)) {
			return fmt.Sprintf("%s has %v (%v), want %v", s.kind, c, err, ours)
		}
	}
	return ""
}

func (h *history) awaitCopies(zones ...string) {
	h.t.Helper()
	for _, zone := range zones {
		fault := func() string { return h.findFault(zone) }
		until(h.t, "all copies of "+zone+" are right", func() bool { return fault() == "" }, fault, h.main.log)
	}
}

func (h *history) status() control.Status { return readStatus[control.Status](h) }

func readStatus[T control.Status | control.Peers](h *history, flags ...string) (s T) {
	out, _ := h.main.RunWithConfig(append([]string{"status", "-o", "json"}, flags...)...) // a problem makes it fail
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&s); err != nil {
		h.t.Fatalf("the status is %q: %v", out, err)
	}
	return s
}

// awaitProblem returns the text and the remedy.
func (h *history) awaitProblem(code problem.Code, zone string) (text string) {
	h.t.Helper()
	until(h.t, fmt.Sprint(zone, " is reported as ", code), func() bool {
		for _, p := range h.status().Problems {
			if p.Code == code && p.Zone == zone {
				text = p.Text + p.Remedy
			}
		}
		return text != ""
	}, h.main.log)
	return text
}

// advisedSerial returns the serial that a remedy prints, or 0.
func advisedSerial(text string) uint32 {
	match := regexp.MustCompile(`to (\d+) or more`).FindStringSubmatch(text)
	if match == nil {
		return 0
	}
	serial, _ := strconv.ParseUint(match[1], 10, 32)
	return uint32(serial)
}

// forgetZones leaves the secondaries with a former provider's copies, and the primary with a store that never had them.
func (h *history) forgetZones() {
	h.whileStopped("rm -r store zones/s* zones/d*")
	h.whileStopped(":")
}

// Regression: the secondaries kept the provider's records for good, and were shown as in sync.
func TestMoveWithTheSameSerial(t *testing.T) {
	h := newHistory(t)
	h.forgetZones()
	for _, zone := range historyZones() {
		h.edit(zone, 10)
	}
	h.awaitCopies(staticZone, dynamicZone)
	h.edit(strictZone, advisedSerial(h.awaitProblem(problem.ZoneDiverged, strictZone)))
	h.awaitCopies(strictZone)
}

// A provider's higher serial is no sign of lost updates, even after a restart.
func TestMoveWithALowerSerial(t *testing.T) {
	h := newHistory(t)
	h.forgetZones()
	h.edit(dynamicZone, 1)
	h.awaitProblem(problem.SecondaryAhead, dynamicZone)
	h.whileStopped(":")
	if !h.update() {
		t.Fatalf("the update was refused, want it accepted:\n%s", h.main.log())
	}
	h.awaitCopies(dynamicZone)
}

// Regression: the next update overwrote the only copy of the earlier ones.
func TestRestoreKeepsUpdates(t *testing.T) {
	t.Parallel()
	t.Run("lower serial", func(t *testing.T) { restoreAfterUpdate(t, restore) })
	t.Run("equal serial", func(t *testing.T) { restoreAfterUpdate(t, restore+"; echo edit TXT x >> zones/dynamic.example.zone") })
}

func restoreAfterUpdate(t *testing.T, script string) {
	h := newHistory(t)
	h.whileStopped(backUp)
	h.update()
	h.awaitCopies(dynamicZone)
	h.whileStopped(script)
	if h.update() {
		t.Fatal("the restored primary accepted an update, want it refused")
	}
	text := h.awaitProblem(problem.ZoneDiverged, dynamicZone)
	dig := regexp.MustCompile(`dig AXFR [^;]*`).FindString(text)
	if out := h.main.MustShell(dig + " -y hmac-sha256:" + keyName + ":" + secret); !strings.Contains(out, h.updates[0]+".") {
		t.Fatalf("%q printed %q, want the lost record", dig, out)
	}
	h.hosts[dynamicZone] = h.updates
	h.save(dynamicZone, 10)
	h.confirm()
	if !h.update() {
		t.Error("an update was refused after the remedy, want it accepted")
	}
	h.awaitCopies(dynamicZone)
}

// Regression: a restored catalog stayed behind its copies, so that new zones were missing there.
func TestRestoredCatalog(t *testing.T) {
	h := newHistory(t)
	h.whileStopped(backUp)
	h.edit("a.example.", 1)
	h.edit("b.example.", 1)
	h.awaitCopies(ownCatalog)
	h.whileStopped(restore)
	h.edit("c.example.", 1)
	h.awaitCopies(ownCatalog)
	h.whileStopped(restore + "; rm zones/[abc].*")
	h.awaitProblem(problem.SecondaryAhead, ownCatalog) // passing it would delete three zones
	h.awaitPolled()
	h.main.control("reload", "--force")
	h.awaitCopies(ownCatalog)
}

// awaitPolled waits until the primary knows that all secondaries are ahead.
func (h *history) awaitPolled() {
	until(h.t, "all secondaries are ahead", func() bool {
		out, _ := h.main.RunWithConfig("status", "--peers")
		return strings.Count(out, "; ahead for") == len(h.secondaries)
	}, h.main.log)
}

// Only a stop after which the history may differ costs a whole transfer.
func TestIncrementsAfterAStop(t *testing.T) {
	h := newHistory(t)
	expectWhole := func(after string, want int) {
		t.Helper()
		h.edit(staticZone, 10)
		h.awaitCopies(staticZone)
		for _, s := range h.secondaries {
			var whole, changes int
			until(t, "the transfer is logged", func() bool {
				whole, changes = sentTo(t, h.main, s, staticZone)
				return whole+changes > h.count
			}, h.main.log)
			if whole < want || whole > want+needlessRetries(s.log(), staticZone) {
				t.Fatalf("after %s, %s has had %d whole transfers, want %d:\n%s", after, s.kind, whole, want, h.main.log())
			}
		}
	}
	h.whileStopped(":")
	expectWhole("a restart", 1)
	h.whileStopped(backUp + ";" + restore)
	expectWhole("a restore", 2)
	h.main.Kill()
	h.main.boot()
	expectWhole("a crash", 3)
	defer h.main.Kill() // the new process is not the test's child
	h.main.control("upgrade")
	expectWhole("an upgrade", 3)
}

func TestPlainSecondaryNote(t *testing.T) {
	h := newHistory(t)
	for _, c := range []struct {
		ttl   int
		tags  string
		noted bool
	}{{3600, "", true}, {30, "", false}, {30, "; policy=failover; order=192.0.2.1; failover=manual", true}} {
		steered := fmt.Sprintf("www %d A 192.0.2.1\nwww._steer TXT \"v=steer2; check=none%s\"\n", c.ttl, c.tags)
		h.main.Write("zones/"+staticZone+"zone", hostsText(10)+steered)
		h.main.control("reload")
		notes := func() string { return fmt.Sprint(h.status().Nodes.Notes) }
		until(t, fmt.Sprintf("the notes match %+v", c), func() bool { return strings.Contains(notes(), "www.static.example") == c.noted }, notes)
	}
}

// After any history, all copies become right, or the status has a remedy that makes them so.
func TestRandomHistories(t *testing.T) {
	h, r := newHistory(t), suite.Rand(t, 0)
	h.whileStopped(backUp)
	change := func() {
		for _, zone := range historyZones() {
			if r.IntN(2) == 0 {
				h.edit(zone, h.serials[zone]+oneOf[uint32](r, 0, 1, 100))
			}
		}
		if h.main.Group != 0 {
			h.update()
		}
	}
	for range suite.Count(t, 4, 20) {
		change()
		h.followRemedies() // an update that no secondary has is lost without a trace
		away := h.secondaries[:oneOf(r, 0, 0, 1, 3)]
		for _, s := range away {
			s.Signal(syscall.SIGSTOP)
		}
		event := oneOf(r, ":", "rm -r store", restore, restore)
		t.Logf("%q while %d secondaries are frozen", event, len(away))
		oneOf(r, h.main.Stop, h.main.Kill)()
		h.main.MustShell(event)
		change()
		h.main.boot()
		for range r.IntN(3) {
			change()
		}
		for _, s := range away {
			s.Signal(syscall.SIGCONT)
		}
		h.followRemedies()
	}
}

// followRemedies acts only on what the status says, until all copies are right.
func (h *history) followRemedies() {
	h.t.Helper()
	faults := func() (text string) {
		for _, zone := range append(historyZones(), ownCatalog) {
			text += h.findFault(zone)
		}
		return text
	}
	until(h.t, "all copies are right", func() bool {
		status := h.status()
		for _, p := range status.Problems {
			if h.serials[p.Zone] != 0 {
				h.followRemedy(p)
			}
		}
		for _, z := range status.Broken {
			h.save(z.Name, max(h.serials[z.Name], advisedSerial(fmt.Sprint(z))))
		}
		return faults() == ""
	}, faults, h.main.log)
}

func (h *history) followRemedy(p problem.Problem) {
	if p.Zone == dynamicZone && (p.Code == problem.ZoneDiverged || p.Code == problem.SecondaryReplaced) {
		h.hosts[p.Zone] = append(h.hosts[p.Zone], h.updates...)
		h.updates = nil
	}
	h.save(p.Zone, max(h.serials[p.Zone], advisedSerial(p.Text+p.Remedy)))
	if strings.Contains(p.Remedy, "--force") || p.Code == problem.SecondaryReplaced {
		_, _ = h.main.RunWithConfig("zone", "reload", p.Zone, "--force") // another problem may still refuse the file
	}
}

// Regression: only a former primary knew that the secondaries had its version, under the serial of its successor's.
func TestFormerPrimaryReportsItsVersion(t *testing.T) {
	h := newHistory(t)
	n := h.main.n
	h.hosts[strictZone] = []string{"successor"}
	successor := n.geodns(5, setup{
		zones: map[string]string{"strict.example": hostsText(10, "successor")}, notify: []int{1},
		more: "zone: {strict.example: {serial: strict}}\n",
	})
	h.main.Remove("zones/strict.example.zone")
	n.configure(1, setup{secondary: map[string][]int{"strict.example": {5}}, notify: []int{bindHost, 3, 4}})
	h.whileStopped(":")
	h.main.control("zone", "retransfer", "--full", strictZone)
	serial := advisedSerial(h.awaitProblem(problem.SecondaryDiffers, strictZone))
	successor.Write("zones/strict.example.zone", hostsText(serial, "successor"))
	successor.control("reload")
	h.awaitCopies(strictZone)
	if got := h.status().Problems; slices.ContainsFunc(got, func(p problem.Problem) bool { return p.Code == problem.SecondaryDiffers }) {
		t.Errorf("after the remedy, the problems are %v, want no secondary that differs", got)
	}
}
