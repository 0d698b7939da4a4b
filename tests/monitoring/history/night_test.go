package history

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// A night is a series of steps. Faults begin and end between two steps, and the operator acts in the middle of one.
const (
	stepsPerNight = 10
	shortestStep  = 17 * time.Second
	longestStep   = 32 * time.Second
)

// TestRandomNights runs its nights at once, because they mostly wait. GEODNS_TEST_SIZE sets their number.
func TestRandomNights(t *testing.T) {
	if !suite.Random.Chosen() {
		t.Skip("make conformance runs this test; TestMemberLearnsWhatItMissed stays")
	}
	var nights sync.WaitGroup
	for i := range suite.Size(t, 3) {
		members := i%3 + 1
		nights.Go(func() { // t.Parallel would allow only one for each CPU
			t.Run(fmt.Sprintf("night%d-of-%d-servers", i, members), func(t *testing.T) {
				n := &night{company: startCompany(t, members, "type=http; path=/"), random: suite.Rand(t, uint64(i))}
				n.judge(n.perform())
			})
		})
	}
	nights.Wait()
}

type faultKind string

const (
	deadNode   faultKind = "dead node"
	lostSite   faultKind = "lost site" // its nodes, its name server and its uplink
	cutOffSite faultKind = "cut-off site"
	cutLink    faultKind = "cut link" // between lon and nyc
	reboot     faultKind = "reboot"
	kill       faultKind = "kill"
)

// fault is at a node or a site. Those of a name server name its site.
type fault struct {
	kind faultKind
	at   string
}

func (f fault) isCut() bool { return f.kind == cutLink || f.kind == cutOffSite }

func (f fault) hitsServers() bool { return f.kind != deadNode }

// scene is what has been staged.
type scene struct {
	faults  []fault
	drained string // a site or a node
}

func (s scene) has(at string, kinds ...faultKind) bool {
	return slices.ContainsFunc(s.faults, func(f fault) bool { return f.at == at && slices.Contains(kinds, f.kind) })
}

func (s scene) hasUplink(site string) bool { return !s.has(site, lostSite, cutOffSite) }

func (s scene) runsServer(site string) bool { return !s.has(site, lostSite, reboot, kill) }

func (s scene) losesNYC() bool { return !s.hasUplink("nyc") || s.has("nyc1", deadNode) }

func (s scene) countCuts() (n int) {
	for _, f := range s.faults {
		if f.isCut() {
			n++
		}
	}
	return n
}

func (s scene) withoutCutsSince(before scene) scene {
	isNewCut := func(f fault) bool { return f.isCut() && before.hasUplink(f.at) && !before.has(f.at, f.kind) }
	s.faults = slices.DeleteFunc(slices.Clone(s.faults), isNewCut)
	return s
}

func (s scene) listRunning(members int) []string {
	return slices.DeleteFunc(slices.Clone(sites[:members]), func(site string) bool { return !s.runsServer(site) })
}

// isAlone reports whether the name server of a site runs, but reaches no other that does. For a lone server, the anchors count.
func (s scene) isAlone(site string, members int) bool {
	running := s.listRunning(members)
	reaches := func(other string) bool {
		isCut := s.has("", cutLink) && site != "fra" && other != "fra"
		return other != site && s.hasUplink(site) && s.hasUplink(other) && !isCut
	}
	return s.runsServer(site) && (len(running) > 1 || !s.hasUplink(site)) && !slices.ContainsFunc(running, reaches)
}

// isFair excludes what the servers cannot notice. The last running member of a fleet cannot tell a cut from a lost site. Neither
// can a lone server that reaches its anchors.
func (s scene) isFair(members int, hasLostNYC bool) bool {
	running := len(s.listRunning(members))
	if members == 1 {
		// A server finds itself isolated only if a remote node that counted as up fails, and nyc1 takes up to minutes to count again.
		return !s.has("", cutLink) && !(s.has("lon", cutOffSite) && (hasLostNYC || s.losesNYC()))
	}
	return s.countCuts() == 0 || (s.countCuts() == 1 && running > 1)
}

// command is one that succeeded, with the event that the story must have for it.
type command struct {
	From, To               time.Time
	Server, Event, Subject string
}

type night struct {
	*company
	random   *rand.Rand
	scene    scene
	staged   atomic.Pointer[scene] // a copy for the outside client
	endsAt   map[fault]int         // the step
	cuts     map[[2]string]bool
	boxSite  string
	commands []command
	// isUneven is set while some member may have missed a command. If it were left alone, the company would have two truths.
	isUneven bool
	// hasLostNYC is set once nyc1 has failed.
	hasLostNYC bool
}

func pick[T any](random *rand.Rand, list ...T) T { return list[random.IntN(len(list))] }

// perform stages a night, and returns what happened.
func (n *night) perform() *truth {
	n.endsAt, n.cuts, n.boxSite = map[fault]int{}, map[[2]string]bool{}, "lon"
	n.stage(scene{})
	stop := n.watchFromOutside()
	time.Sleep(shortestStep) // a start is only known after a time without faults
	for step := range stepsPerNight {
		next := n.drawScene(step)
		n.stage(next.withoutCutsSince(n.scene)) // so that a start that takes seconds makes no scene unfair
		n.stage(next)
		n.t.Logf("%s %v", time.Now().UTC().Format(time.TimeOnly), next.faults)
		half := (shortestStep + time.Duration(n.random.Int64N(int64(longestStep-shortestStep)))) / 2
		time.Sleep(half) // the faults last
		n.operate(n.random.IntN(10))
		time.Sleep(half) // the faults last
	}
	n.stage(scene{drained: n.scene.drained})
	time.Sleep(longestStep) // an end is only known after a time without faults
	return &truth{Members: len(n.Members), Samples: stop(), Commands: n.commands}
}

func (n *night) drawScene(step int) scene {
	next := scene{drained: n.scene.drained}
	maps.DeleteFunc(n.endsAt, func(_ fault, end int) bool { return end <= step })
	for _, f := range n.scene.faults {
		if n.endsAt[f] > 0 {
			next.faults = append(next.faults, f)
		}
	}
	n.hasLostNYC = n.hasLostNYC || n.scene.losesNYC()
	n.isUneven = n.isUneven && slices.ContainsFunc(n.scene.faults, fault.hitsServers)
	for range pick(n.random, 0, 1, 1, 1, 2) {
		faults, steps := n.drawFaults(), pick(n.random, 1, 1, 1, 2, 2, 3)
		if n.isUneven && slices.ContainsFunc(faults, fault.hitsServers) {
			continue
		}
		wider := scene{slices.Concat(next.faults, faults), next.drained}
		if wider.isFair(len(n.Members), n.hasLostNYC) && !slices.ContainsFunc(faults, func(f fault) bool { return n.endsAt[f] > 0 }) {
			next = wider
			for _, f := range faults {
				n.endsAt[f] = step + steps
			}
		}
	}
	return next
}

func (n *night) drawFaults() (faults []fault) {
	withServer := sites[:len(n.Members)]
	anySite := pick(n.random, slices.Concat(hostingSites, withServer)...)
	ofNodes := func(wanted func(node string) bool) (list []fault) {
		for _, node := range nodes {
			if wanted(node) {
				list = append(list, fault{deadNode, node})
			}
		}
		return list
	}
	if drained := n.scene.drained; drained != "" && n.random.IntN(3) == 0 {
		return ofNodes(func(node string) bool { return strings.HasPrefix(node, drained) })
	}
	switch kind := pick(n.random, deadNode, deadNode, deadNode, lostSite, lostSite, cutOffSite, cutLink, reboot, kill, ""); kind {
	case deadNode:
		return []fault{{kind, pick(n.random, "lon1", "lon2", "lon2", "nyc1")}}
	case lostSite, cutOffSite:
		return []fault{{kind, anySite}}
	case cutLink:
		return []fault{{kind: kind}}
	case reboot, kill:
		return []fault{{kind, pick(n.random, withServer...)}}
	}
	return ofNodes(func(string) bool { return true }) // a bad deploy
}

// stage changes the networks, nodes and name servers to fit a scene.
func (n *night) stage(next scene) {
	n.scene = next
	n.staged.Store(&next)
	for _, site := range sites {
		n.setCut(n.networkOf(site), n.Address(0, 0)+"/16", !next.hasUplink(site))
	}
	n.setCut(n.networkOf("lon"), n.networkOf("nyc"), next.has("", cutLink))
	for _, node := range nodes {
		n.setNode(node, !next.has(node, deadNode) && !next.has(siteOf(node), lostSite))
	}
	var starting []*harness.Machine
	for i, m := range n.Members {
		switch runs := m.Group != 0; {
		case !runs && next.runsServer(sites[i]):
			m.Launch()
			starting = append(starting, m)
		case runs && next.has(sites[i], lostSite, kill):
			m.Kill()
		}
	}
	for i, m := range n.Members {
		if m.Group != 0 && next.has(sites[i], reboot) {
			m.Stop()
		}
	}
	for _, m := range starting {
		m.AwaitStart()
	}
}

func (n *night) setCut(a, b string, isCut bool) {
	if n.cuts[[2]string{a, b}] != isCut {
		n.cuts[[2]string{a, b}] = isCut
		harness.SetLink(n.t, a, b, !isCut)
	}
}

// operate does one of the things that an operator does at night, if a member is fit for it.
func (n *night) operate(choice int) {
	var reachable []*harness.Machine
	var primary, secondary *harness.Machine
	for i, m := range n.Members {
		if m.Group == 0 || n.scene.isAlone(sites[i], len(n.Members)) {
			continue
		}
		reachable = append(reachable, m)
		if role := n.readStatus(m).Role; role == nil || role.Phase == "writing" {
			primary = m
		} else {
			secondary = m
		}
	}
	switch {
	case len(reachable) == 0:
	case choice == 0 && n.scene.countCuts() == 0:
		n.upgrade(reachable[0])
	case secondary != nil && (choice == 1 || (primary == nil && len(n.Members) == 2 && choice < 7)):
		n.run(secondary, "primary-changed", secondary.Name, "promote")
	case primary == nil:
	case choice < 4:
		other := hostingSites[1-slices.Index(hostingSites, n.boxSite)]
		if n.run(primary, "failover-moved", "box."+zone, "failback", "box."+zone, "--to", other, "--force") {
			n.boxSite = other
		}
	case choice < 8:
		n.drainOrUndrain(primary, []string{"lon", "lon", "nyc", "lon2"}[choice-4])
	}
}

func (n *night) upgrade(m *harness.Machine) {
	if n.run(m, "command-received", "", "upgrade") {
		if err := m.AwaitExit(); err != nil { // only then is the new process the test's child
			n.t.Fatalf("the old process of %s ended with %v", m, err)
		}
		m.Follow(n.readStatus(m).PID)
	}
}

func (n *night) drainOrUndrain(primary *harness.Machine, what string) {
	next := n.scene
	for _, site := range hostingSites {
		if !next.hasUplink(site) {
			what = site
		}
	}
	if next.drained == "" && n.run(primary, "drain-set", what, "drain", what, "--force", "--reason", "repairs") {
		next.drained = what
	} else if next.drained != "" && n.run(primary, "drain-cancelled", next.drained, "undrain", next.drained) {
		next.drained = ""
	}
	n.scene = next
	n.staged.Store(&next)
}

// run reports whether a command succeeded. Amid faults, a member may refuse it for good reasons.
func (n *night) run(m *harness.Machine, event, subject string, args ...string) bool {
	began := time.Now()
	_, err := m.Run(args...)
	n.t.Logf("%s %s: geodns %s: %v", began.UTC().Format(time.TimeOnly), m, strings.Join(args, " "), err)
	if err == nil {
		n.commands = append(n.commands, command{began, time.Now(), m.Name, event, subject})
		isShared := args[0] != "upgrade" && args[0] != "promote" && len(n.Members) > 1
		n.isUneven = n.isUneven || (isShared && slices.ContainsFunc(n.scene.faults, fault.hitsServers))
	}
	return err == nil
}

// judge requires one story from all members, and compares it with the truth.
func (n *night) judge(tr *truth) {
	since, until := tr.period()
	period := []string{"history", "--since", since.Format(time.RFC3339), "--until", until.Format(time.RFC3339)}
	err := harness.Retry(patience, time.Second, func() error {
		want := n.Members[0].MustRun(append(period, "-o", "json")...)
		for _, m := range n.Members[1:] {
			if got := m.MustRun(append(period, "-o", "json")...); got != want {
				return fmt.Errorf("%s says\n%s\nwant what ns1 says:\n%s", m, got, want)
			}
		}
		return nil
	})
	if err != nil {
		n.t.Error(err)
	}
	m := pick(n.random, n.Members...)
	n.t.Logf("%s says:\n%s", m, m.MustRun(period...))
	n.saveArtifacts(m, tr)
	compare(n.t, tr, func(o control.StoryRequest) (control.Story, error) {
		return control.NewClient(m.Socket).Story(n.t.Context(), o)
	})
}

// saveArtifacts keeps the truth, the record and the logs for go test -artifacts.
func (n *night) saveArtifacts(m *harness.Machine, tr *truth) {
	dir := n.t.ArtifactDir()
	harness.MustRun(n.t, "cp", "-r", m.Path("state/geodns.db.history"), filepath.Join(dir, "record"))
	notes, _ := json.Marshal(tr) // no field can fail
	files := map[string][]byte{"truth.json": notes}
	for _, m := range n.Members {
		files[m.Name+".log"] = []byte(m.WholeLog())
	}
	for name, data := range files {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
			n.t.Error(err)
		}
	}
}
