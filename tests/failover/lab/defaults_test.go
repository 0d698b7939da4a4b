package lab

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"

	"github.com/miekg/dns"
)

// This file times the shortest policies of version 2 against the best recipes of version 1, in real time.
// Both steer the same nodes under different names, so they meet the same fault at the same moment.

// tunedName has the policy of version 1.
const tunedName = "tuned"

// contest is a zone with both policies.
type contest struct {
	// shortName has the policy of version 2.
	shortName string
	qtype     uint16
	records   []string
	// nodeRecords returns the records that add a node to both names.
	nodeRecords func(addr netip.Addr) []string
	// every is the interval of the probes.
	every time.Duration
	// limit is how soon a dead node must leave shortName.
	limit time.Duration
}

var webContest = contest{
	shortName: "www", qtype: dns.TypeA, every: time.Second, limit: 8 * time.Second,
	records: []string{
		`lon._site    TXT "v=site1; net=198.18.101.0/24; at=51.51,-0.13"`,
		`www._steer   TXT "v=steer2; policy=nearest; check=http"`,
		`tuned._steer TXT "v=steer1; policy=nearest; check=web; ttl=30"`,
		`web._check   TXT "v=check1; type=https; host=www; path=/healthz; every=1s; fall=4; rise=30; flaky=out; cert-days=1"`,
	},
	nodeRecords: func(addr netip.Addr) []string {
		return []string{"www A " + addr.String(), "tuned A " + addr.String()}
	},
}

var mailContest = contest{
	shortName: "@", qtype: dns.TypeMX, every: 10 * time.Second, limit: 25 * time.Second,
	records: []string{
		`_steer       TXT "v=steer2; type=MX; check=smtp"`,
		`tuned._steer TXT "v=steer1; type=MX; check=mail; backup=forwards; ttl=30"`,
		`mail._check  TXT "v=check1; type=smtp; every=10s; flaky=out"`,
	},
	nodeRecords: func(addr netip.Addr) []string {
		host := fmt.Sprint("mx", addr.As4()[3])
		return []string{"@ MX 10 " + host, "tuned MX 10 " + host, host + " A " + addr.String()}
	},
}

// scenario lets all nodes but the last fail, one after the other. start starts a node, and returns its fault.
func (c contest) scenario(t *testing.T, name string, start func(r *run, addr netip.Addr) (fail func())) scenario {
	zone := written("example.org", c.records...)
	var nodes []netip.Addr
	for i := range suite.Size(t, 1) + 1 {
		addr := netip.AddrFrom4([4]byte{198, 18, 101, byte(i + 1)})
		nodes = append(nodes, addr)
		zone = zone.with(c.nodeRecords(addr)...)
	}
	var faults []func()
	return scenario{
		name: name, zones: []source{zone}, realTimes: true, steeredOnly: true,
		resolvers: []*resolverKind{unbound}, variants: []variant{{}},
		setUp: func(r *run) {
			for _, addr := range nodes {
				faults = append(faults, start(r, addr))
			}
		},
		play: func(r *run) { c.play(r, nodes, faults) },
	}
}

func (c contest) play(r *run, nodes []netip.Addr, faults []func()) {
	var short, tuned []time.Duration
	for i := range len(nodes) - 1 {
		r.awaitUp(nodes[i:])
		c.awaitAnswers(r, nodes[i:])
		time.Sleep(rand.N(c.every)) // the fault comes at a random point between two probes
		faults[i]()
		took := c.awaitAnswers(r, nodes[i+1:])
		short = append(short, took[c.shortName])
		tuned = append(tuned, took[tunedName])
	}
	r.report("%s: the node left after %s with version 2, and %s with version 1", r.scenario.name, spread(short), spread(tuned))
	if slowest := slices.Max(short); suite.Timings.Chosen() && slowest > c.limit {
		r.Errorf("the node left the answers after %v, want at most %v", slowest, c.limit)
	}
}

// awaitUp waits until all checks have passed at some nodes. A node is in the answers before its first probe.
func (r *run) awaitUp(nodes []netip.Addr) {
	r.Helper()
	r.must(harness.Retry(2*time.Minute, probeEvery, func() error {
		for _, got := range r.probeTargets() {
			if slices.Contains(nodes, netip.MustParseAddr(got.Address)) && got.Verdict != "up" {
				return fmt.Errorf("the %s check of %s is %s (%s), want up", got.Type, got.Address, got.Verdict, got.Reason)
			}
		}
		return nil
	}))
}

// awaitAnswers waits until both names have exactly some nodes, and returns how long each name took.
func (c contest) awaitAnswers(r *run, want []netip.Addr) map[string]time.Duration {
	r.Helper()
	began := time.Now()
	took := map[string]time.Duration{}
	r.must(harness.Retry(2*time.Minute, 50*time.Millisecond, func() (err error) {
		for _, name := range []string{c.shortName, tunedName} {
			if got := r.answeredNodes(name, c.qtype); !slices.Equal(got, want) {
				err = fmt.Errorf("the answer for %s has the nodes %v, want %v", name, got, want)
			} else if took[name] == 0 {
				took[name] = time.Since(began)
			}
		}
		return err
	}))
	return took
}

// answeredNodes returns the sorted addresses in an answer, or those of its MX hosts.
func (r *run) answeredNodes(name string, qtype uint16) []netip.Addr {
	answer := r.ask(name, qtype).Answer
	nodes := addressesOf(answer)
	for _, rr := range answer {
		if mx, ok := rr.(*dns.MX); ok {
			nodes = append(nodes, addressesOf(r.records(mx.Mx, dns.TypeA))...)
		}
	}
	slices.SortFunc(nodes, netip.Addr.Compare)
	return nodes
}

func spread(times []time.Duration) string {
	sorted := slices.Sorted(slices.Values(times))
	return fmt.Sprintf("%.1f s (at most %.1f s)", sorted[len(sorted)/2].Seconds(), slices.Max(times).Seconds())
}

func TestShortWebPolicy(t *testing.T) {
	t.Parallel()
	needs.Programs(t, "nginx", "nft")
	for name, fault := range map[string]func(n *proxyNode){
		"killed nginx":        (*proxyNode).kill,
		"dropped packets":     func(n *proxyNode) { n.r.dropArriving("ip daddr " + n.addr.String()) },
		"hanging application": func(n *proxyNode) { n.hanging.Store(true) },
		"dead application":    func(n *proxyNode) { n.r.must(n.application.Close()) },
		"expired certificate": (*proxyNode).expire,
	} {
		compare(t, webContest.scenario(t, name, func(r *run, addr netip.Addr) func() {
			n := r.startProxyNode(addr)
			return func() { fault(n) }
		}))
	}
}

func TestShortMailPolicy(t *testing.T) {
	t.Parallel()
	needs.Programs(t, postfixMaster, "nft")
	for name, fault := range map[string]func(p *postfix){
		"stopped Postfix": (*postfix).kill,
		"dropped packets": func(p *postfix) { p.r.dropArriving("ip daddr " + p.addrs[0].String()) },
		"hanging Postfix": func(p *postfix) { p.r.must(syscall.Kill(-p.master.Process.Pid, syscall.SIGSTOP)) },
		"greeting 421": func(p *postfix) {
			p.kill()
			p.settings = []string{"smtpd_delay_reject = no", "smtpd_client_restrictions = reject", "reject_code = 421"}
			p.start()
		},
	} {
		var m *mailSystem
		compare(t, mailContest.scenario(t, name, func(r *run, addr netip.Addr) func() {
			if m == nil {
				m = newMailSystem(r, r.origin, 0)
			}
			p := m.add(&postfix{addrs: []netip.Addr{addr}, resolvers: r.clients})
			return func() { fault(p) }
		}))
	}
}
