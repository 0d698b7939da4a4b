package primarybyhand

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

const (
	// lastResort is the answer of a name without a live node.
	lastResort = "192.0.2.99"
	// Nodes 0 to 3 are in pairs at two sites, and the others at none. Node 0 is never repaired.
	observedNodes = 7
)

// observedNames returns the nodes of each name. Together, they have more dead names than a headline shows.
func observedNames() map[string][]int {
	return map[string][]int{
		"old": {0}, "shop": {1}, "api": {2}, "www": {2, 3}, "app": {1, 3}, "test": {4}, "git": {5}, "wiki": {5}, "mail": {4, 6}, "vpn": {6},
	}
}

// Among overlapping faults, each name that loses its last live node is named in a message, and each message gets its end.
// The observer knows only the answers and the messages.
func TestEveryOutageIsNotified(t *testing.T) {
	if !measuring {
		t.Parallel()
	}
	seed := suite.Seed(t)
	t.Run("lone server", func(t *testing.T) { newObserver(t, 1, seed).play(3) })
	t.Run("fleet with restarts", func(t *testing.T) {
		suite.Random.Only(t)
		newObserver(t, 3, seed).play(10)
	})
}

// notice is what a receiver reads of a notification.
type notice struct {
	Event, Text  string
	Incident     control.Incident
	Consequences []control.Incident
}

// saysDead reports whether the notification counts a name among those without a live node.
func (n *notice) saysDead(name string) bool {
	return n.Event != "ended" && slices.ContainsFunc(append(n.Consequences, n.Incident), func(x control.Incident) bool {
		return x.Kind == "name-down" && slices.Contains(x.Subjects, name)
	})
}

type observer struct {
	*cluster
	random *rand.Rand
	nodes  map[int]net.Listener // those that are up

	mu      sync.Mutex
	notices []notice
	// aliveAt holds the number of notices at the time when each name was last known to be alive.
	aliveAt map[string]int
}

func newObserver(t *testing.T, servers int, seed uint64) *observer {
	c, _, _, _ := newCluster(t)
	o := &observer{cluster: c, random: rand.New(rand.NewPCG(seed, 0)), nodes: map[int]net.Listener{}, aliveAt: map[string]int{}}
	t.Cleanup(func() {
		for _, l := range o.nodes {
			_ = l.Close()
		}
		if t.Failed() {
			t.Logf("seed %d; the receiver got:\n%s", seed, o.textSince(0))
		}
	})
	for node := range observedNodes {
		harness.MustRun(t, "ip", "address", "add", o.nodeAddress(node)+"/32", "dev", "lo")
		if node > 0 {
			o.toggle(node)
		}
	}
	hook, err := net.Listen("tcp", c.fleet.Address(1, 1)+":0")
	c.must(err)
	receiver := &http.Server{Handler: http.HandlerFunc(o.receive)}
	go func() { _ = receiver.Serve(hook) }()
	t.Cleanup(func() { _ = receiver.Close() })

	c.servers = c.servers[:servers]
	config := c.bare() +
		"notifications: {wait: 1s, receivers: [{name: chat, url-file: hook.secret}]}\n"
	if servers == 1 {
		config += fmt.Sprintf("listen: [\"%s:53\"]\n", c.servers[0].Addr)
	} else {
		config += strings.ReplaceAll(c.list(), "signer: true", "signer: false")
	}
	c.write("geodns.yaml", config)
	c.write("hook.secret", "http://"+hook.Addr().String()+"/\n")
	c.write(zoneFile, o.zone())
	for _, s := range c.servers {
		s.Start()
	}
	if servers > 1 {
		c.servers[0].MustRun("promote")
	}
	return o
}

func (o *observer) nodeAddress(node int) string { return o.fleet.Address(10+min(node/2, 2), node+1) }

func (o *observer) zone() string {
	text := plainZone + "$TTL 0\n" + `up._check TXT "v=check2; type=tcp; port=80; every=300ms; timeout=300ms; fall=2; rise=1"` + "\n"
	for i, label := range []string{"fra", "dub"} {
		text += fmt.Sprintf("%s._site TXT \"v=site1; net=%s/24\"\n", label, o.fleet.Address(10+i, 0))
	}
	for name, nodes := range observedNames() {
		text += fmt.Sprintf("%s._steer TXT \"v=steer2; policy=all; check=up; empty=%s\"\n", name, lastResort)
		for _, node := range nodes {
			text += name + " A " + o.nodeAddress(node) + "\n"
		}
	}
	return text
}

func (o *observer) receive(_ http.ResponseWriter, r *http.Request) {
	var n notice
	if json.NewDecoder(r.Body).Decode(&n) != nil {
		return // its sender was killed
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.notices = append(o.notices, n)
}

// toggle stops a node that is up, and starts one that is down.
func (o *observer) toggle(node int) {
	if l := o.nodes[node]; l != nil {
		o.must(l.Close())
		delete(o.nodes, node)
		return
	}
	l, err := net.Listen("tcp", o.nodeAddress(node)+":80")
	o.must(err)
	o.nodes[node] = l
	harness.AcceptProbes(o.T, l)
}

// play changes up to three nodes in each round, and finally repairs all of them.
func (o *observer) play(rounds int) {
	o.judge()
	for range rounds {
		for _, i := range o.random.Perm(observedNodes - 1)[:1+o.random.IntN(3)] {
			o.toggle(i + 1)
		}
		if len(o.servers) > 1 && o.random.IntN(3) == 0 {
			s := o.servers[o.random.IntN(len(o.servers))]
			s.Kill()
			s.Start()
		}
		o.judge()
	}
	for node := range observedNodes {
		if o.nodes[node] == nil {
			o.toggle(node)
		}
	}
	o.judge()
	o.await("every incident has ended", func(*server) error { return unless(len(o.open()) == 0, o.open()) }, o.servers[0])
}

// judge waits until the answers show the faults, and then until the messages agree with the answers.
func (o *observer) judge() {
	o.Helper()
	for label, nodes := range observedNames() {
		name := label + "." + strings.TrimSuffix(origin, ".")
		var live []string
		for _, node := range nodes {
			if o.nodes[node] != nil {
				live = append(live, o.nodeAddress(node))
			}
		}
		if live == nil {
			o.awaitAnswer(label, lastResort)
			o.await("a message names "+name, func(*server) error {
				text := o.textSince(o.aliveAt[name])
				return unless(strings.Contains(text, name) && o.reportedDead(name), "the latest messages are:\n"+text)
			}, o.servers[0])
			continue
		}
		o.awaitAnswer(label, strings.Join(live, " "))
		o.await("the messages about "+name+" have ended", func(*server) error { return unless(!o.reportedDead(name), o.open()) }, o.servers[0])
		o.mu.Lock()
		o.aliveAt[name] = len(o.notices)
		o.mu.Unlock()
	}
}

// open returns the last notice about each incident that has not ended.
func (o *observer) open() map[string]notice {
	o.mu.Lock()
	defer o.mu.Unlock()
	last := map[string]notice{}
	for _, n := range o.notices {
		last[n.Incident.ID] = n
		if n.Event == "ended" {
			delete(last, n.Incident.ID)
		}
	}
	return last
}

func (o *observer) reportedDead(name string) bool {
	for _, n := range o.open() {
		if n.saysDead(name) {
			return true
		}
	}
	return false
}

func (o *observer) textSince(first int) (text string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, n := range o.notices[first:] {
		text += n.Text + "\n\n"
	}
	return text
}
