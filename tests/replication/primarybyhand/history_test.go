package primarybyhand

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness/suite"
)

// TestOneHistory plays random commits, updates and faults. The zone files and geodns.yaml are in git. After each act, every
// member must serve the same records as a lone server that saw the same commits and updates, and no fault. A commit counts
// from when the primary loads it. Once all have pulled, no status may have a problem that the acts do not explain.
// GEODNS_TEST_ACTS replays one sequence.
func TestOneHistory(t *testing.T) {
	if sequence := os.Getenv("GEODNS_TEST_ACTS"); sequence != "" {
		playHistory(t, sequence)
		return
	}
	if !measuring {
		t.Parallel()
	}
	r := suite.Rand(t, 0)
	list := append(deal(r, mainFaults, 3), lateChanges)
	if suite.Random.Chosen() {
		n := suite.Size(t, 1)
		list = nil
		for len(list) < n {
			list = append(list, deal(r, slices.Concat(mainFaults, otherFaults, lateFaults, lateFaults), 3)...)
			for _, sequence := range deal(r, faultsWithEtcd, 3)[:3] {
				list = append(list, etcdPrefix+sequence)
			}
		}
		r.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		list = list[:n]
	}
	for i, sequence := range list {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Logf("to replay: GEODNS_TEST_ACTS='%s' go test ./tests/replication/primarybyhand -run OneHistory", sequence)
			playHistory(t, sequence)
		})
	}
}

// etcdPrefix begins a sequence for a fleet with the built-in etcd.
const etcdPrefix = "etcd: "

func playHistory(t *testing.T, sequence string) {
	sequence, withEtcd := strings.CutPrefix(sequence, etcdPrefix)
	newHistory(t, withEtcd).play(sequence)
}

// deal shuffles the faults, and returns sequences that have n of them each, with everyday acts in between.
func deal(r *rand.Rand, faults []string, n int) (sequences []string) {
	for hand := range slices.Chunk(r.Perm(len(faults)), n) {
		var list []string
		for _, i := range hand {
			for range 1 + r.IntN(4) {
				list = append(list, fmt.Sprintf("%s@%d.%d", everyday[r.IntN(len(everyday))], r.IntN(3), r.IntN(1000)))
			}
			fault := strings.Replace(faults[i], "@member", fmt.Sprint("@", 1+r.IntN(2)), 1)
			list = append(list, fmt.Sprintf("%s.%d", fault, r.IntN(1000)))
		}
		sequences = append(sequences, strings.Join(list, " "))
	}
	return sequences
}

// TestMixedMembers moves the role between this build and GEODNS_TEST_PREVIOUS, and then upgrades the older
// servers. Without that variable, it makes one switchover within this build.
func TestMixedMembers(t *testing.T) {
	suite.Extra.Case(t, measuring || suite.Previous(t) != "") // TestSwitchoverAndLoss has a switchover within this build
	if !measuring {
		t.Parallel()
	}
	fleets, steps := map[string][]string{"one release": nil}, "switchover@1"
	if previous := suite.Previous(t); previous != "" {
		fleets = map[string][]string{"previous first": {previous, target.Binary, previous}, "current first": {target.Binary, previous, target.Binary}}
		// The role goes from ns1 to ns2 and back, twice. A wiped member gets the zones and keys from the other release.
		steps = "wipe@1 switchover@1 wipe@2 switchover@2 takeover@1 takeover@2 upgrade@0"
	}
	var sequence string
	for i, step := range strings.Fields(steps) {
		sequence += fmt.Sprintf("update@1.%d1 commit@0.%[1]d2 update@2.%[1]d3 %s.%[1]d4 ", i+1, step)
	}
	for name, binaries := range fleets {
		t.Run(name, func(t *testing.T) { newHistory(t, false, binaries...).play(sequence) })
	}
}

// history is a cluster, its repository, and the lone server that shows what the cluster should serve.
type history struct {
	*cluster
	primary, lone *server
	cutOff        *server // or nil
	withEtcd      bool
	key           *dns.DNSKEY
	random        *rand.Rand // of the current act

	repository *server  // only its directory is used
	ids        []string // of the commits in git

	catalogSection string // of the next commit's geodns.yaml

	commits   []commit
	checkouts map[*server]int // indexes of commits
	backedUp  map[*server]int // the checkouts in the backups
	loaded    int             // the last commit that a primary has loaded
	markers   int

	played     map[string]int  // how often each act
	overridden map[string]bool // the zones in which updates or rollbacks may have changed a file's records
	rolledBack map[string]bool
}

// newHistory starts the servers, by default with the binary under test. All are signers, and have a backup.
func newHistory(t *testing.T, withEtcd bool, binaries ...string) *history {
	c, ns1, _, _ := newCluster(t)
	c.omitGuards() // random commits look like mistakes
	for _, s := range c.servers {
		s.Config = "geodns.yaml" // so that the paths that they report are relative too
	}
	for i, binary := range binaries {
		c.servers[i].Binary = binary
	}
	var content zoneContent
	for host := range content.hosts {
		content.hosts[host].has[host%addresses] = true
	}
	first := commit{}
	for _, zone := range firstZones {
		content.granted = slices.Contains(dynamicZones, zone)
		first[zone] = content
	}
	h := &history{cluster: c, primary: ns1, lone: c.startLone(first), checkouts: map[*server]int{}, backedUp: map[*server]int{}}
	h.withEtcd = withEtcd
	h.played = map[string]int{}
	h.overridden = map[string]bool{}
	h.rolledBack = map[string]bool{}
	h.createRepository()
	h.record(first)
	for _, s := range c.servers {
		h.fetch(s)
	}
	if withEtcd {
		h.beginWithEtcd()
	} else {
		c.begin()
	}
	var err error
	h.key, err = ns1.key()
	c.must(err)
	h.compare()
	for _, s := range c.servers {
		h.backUp(s)
	}
	return h
}

// beginWithEtcd starts the servers, which choose their first primary themselves.
func (h *history) beginWithEtcd() {
	for _, s := range h.servers {
		s.Start()
	}
	h.awaitRoles()
	h.await("the zone is signed", func(s *server) error { _, err := s.key(); return err })
}

// play performs acts of the form NAME@SERVER.SEED. Server 0 is the primary, and 1 and 2 follow it in the list.
// In the end all servers pull, and a commit that deletes all hosts exposes a wrong merge baseline.
func (h *history) play(text string) {
	h.perform(text + " pull@0.0 pull@1.0 pull@2.0")
	for _, s := range h.servers {
		s.reload() // as geodns pull does; after git pull alone, a secondary keeps its old configuration
	}
	h.awaitSilence()
	h.perform("clear@0.0 update@0.0")
}

func (h *history) perform(text string) {
	for act := range strings.FieldsSeq(text) {
		var offset, seed int
		name, numbers, _ := strings.Cut(act, "@")
		if _, err := fmt.Sscanf(numbers, "%d.%d", &offset, &seed); err != nil || acts[name] == nil || offset < 0 {
			h.Fatalf("%q is not an act: want NAME@SERVER.SEED, with one of %q", act, slices.Sorted(maps.Keys(acts)))
		}
		s := h.servers[(slices.Index(h.servers, h.primary)+offset)%len(h.servers)]
		h.Logf("%s on %s, which has commit %d; the primary %s has %d, and serves %d",
			act, s.Name, h.checkouts[s], h.primary.Name, h.checkouts[h.primary], h.loaded)
		h.random = rand.New(rand.NewPCG(uint64(seed), 0))
		h.played[name]++
		acts[name](h, s)
		h.load()
		h.compare()
	}
}

// sometimes reports whether the current act takes a variant, and logs it.
func (h *history) sometimes(variant string) bool {
	taken := h.random.IntN(2) == 0
	if taken {
		h.Log("  " + variant)
	}
	return taken
}

// connected returns the servers that run, and are not cut off.
func (h *history) connected() []*server {
	return slices.DeleteFunc(slices.Clone(h.servers), func(s *server) bool { return s.Group == 0 || s == h.cutOff })
}

// awaitRoles waits until the connected servers hear each other, follow the primary, and have the keys.
func (h *history) awaitRoles() {
	h.Helper()
	h.await(h.primary.Name+" is the primary", func(s *server) error {
		status, err := s.status()
		if err != nil {
			return err
		}
		r := status.Role
		if anotherTookOver := h.withEtcd && r.Primary != h.primary.Name && r.Term > 0; anotherTookOver {
			_, _ = h.primary.Run("promote") // the next attempt shows the result
		}
		ok := r.Primary == h.primary.Name && r.Phase == map[bool]string{true: "writing", false: "following"}[s == h.primary]
		for _, other := range h.connected() {
			ok = ok && (other == s || hears(r, other))
		}
		if h.withEtcd && len(h.connected()) == len(h.servers) { // the next fault must not be a second one
			ok = ok && r.Takeover != nil && r.Takeover.Protected
		}
		return cmp.Or(unless(ok && len(status.Reasons) == 0, fmt.Sprintf("%q, %+v", status.Problems, r)),
			h.hasKeys(s))
	}, h.connected()...)
}

// hasKeys returns an error unless a server has a private key for each signed zone.
func (h *history) hasKeys(s *server) error {
	for zone, z := range h.commits[h.loaded] {
		_, stays := h.commits[h.checkouts[h.primary]][zone] // otherwise the primary may have noticed its removal already
		if signed := z.signed || zone == origin; signed && stays && len(s.files("state/keys/K"+zone+"*.private")) == 0 {
			return fmt.Errorf("it has no key for %s", zone)
		}
	}
	return nil
}

func hears(r *control.Role, s *server) bool {
	return r != nil && slices.ContainsFunc(r.Servers, func(other control.RoleServer) bool { return other.Name == s.Name && other.Heard })
}

// agree returns an error unless the connected servers have the wanted records under one serial.
func (h *history) agree(zone string, want []dns.RR) error {
	versions := map[string]string{}
	for _, s := range h.connected() {
		got, err := s.transfer(zone)
		if err = cmp.Or(err, sameRecords(got, want), h.checkAlias(zone, got)); err == nil && zone == origin {
			err = signedBy(h.key, got)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
		versions[got[0].String()] = s.Name
	}
	return unless(len(versions) == 1, fmt.Sprintf("the SOA records differ: %q", versions))
}

// compare waits until the connected servers have the lone server's zones and records.
func (h *history) compare() {
	h.Helper()
	h.awaitRoles()
	served := h.commits[h.loaded]
	for _, zone := range served.zones() {
		var want []dns.RR
		h.await(zone+" is transferred", func(s *server) (err error) { want, err = s.transfer(zone); return err }, h.lone)
		h.await(zone+" is the same as", func(*server) error { return h.agree(zone, want) }, h.lone)
	}
	others := commit{}
	for _, c := range h.commits {
		maps.Copy(others, c)
	}
	for _, zone := range without(others.zones(), served.zones()) {
		h.awaitAnswer("ns1."+zone, "REFUSED", h.connected()...)
	}
}

// load lets the primary's timer run, if its checkout is newer than what is served.
func (h *history) load() {
	if h.checkouts[h.primary] > h.loaded {
		h.runPull()
	}
}

// runPull runs geodns pull on the primary, and gives the lone server the same commit, unless that is an older one.
func (h *history) runPull() {
	h.awaitRoles()
	var held []problem.Problem
	h.await("the baselines are here", func(s *server) error {
		held = s.problems(problem.FileHeld)
		return unless(!slices.ContainsFunc(held, func(p problem.Problem) bool { return strings.Contains(p.Text, "no server has sent") }), held)
	}, h.primary)
	if h.primary.Binary == target.Binary {
		h.Log("  " + h.primary.MustShell(`geodns pull --config geodns.yaml`))
	} else {
		h.loadWithoutPull()
	}
	h.primary.reload() // the pull omits this if it has reloaded the same commit before a restore
	if h.checkouts[h.primary] >= h.loaded {
		before := h.commits[h.loaded]
		h.loaded = h.checkouts[h.primary]
		h.commits[h.loaded].giveToLone(h.lone)
		h.lone.reload()
		h.resetRestored(before)
		if removed := without(before.zones(), h.commits[h.loaded].zones()); len(removed) > 0 {
			h.confirmRemoval()
		}
	}
}

// loadWithoutPull does by hand what a pull does, because 1.0 has no such command.
func (h *history) loadWithoutPull() {
	h.fetchCommit(h.primary, h.checkouts[h.primary])
	h.primary.reload()
	for _, p := range h.primary.problems(problem.FileHeld) {
		h.primary.MustRun("zone", "reload", p.Zone)
	}
}

func (s *server) reload() {
	s.c.Helper()
	result, err := s.control.Reload(context.Background(), false)
	s.c.must(cmp.Or(err, unless(result.OK(), fmt.Sprintf("the reload on %s failed: %+v", s.Name, result))))
}

// mark adds a new name to the dynamic zones of some servers, and returns its label. The label sorts before all hosts.
func (h *history) mark(servers ...*server) string {
	h.markers++
	label := fmt.Sprintf("added%03d", h.markers)
	for _, zone := range dynamicZones {
		h.apply(h.addition(label, zone), servers...)
	}
	return label
}

func (h *history) addition(label, zone string) *dns.Msg {
	m := new(dns.Msg).SetUpdate(zone)
	m.Insert(h.parse(zone, label+" 60 A "+added))
	return m
}
