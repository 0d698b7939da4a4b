package lab

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"geodns/tests/harness"

	"github.com/miekg/dns"
)

const balancerRequests = 8

// afterFault counts the requests to www once geodns has noticed a fault, and then repairs it.
func (r *run) afterFault(phase string, fault func()) {
	fault()
	r.settle()
	r.browse(phase, r.url("www"), balancerRequests)
	r.repair()
	r.settle()
}

// emptyBalancer marks balancers as dead for settle: without a real server, HAProxy responds with 503.
func emptyBalancer(balancers ...*host) {
	for _, h := range balancers {
		h.dead = true
	}
}

func TestBalancerVirtualAddresses(t *testing.T) {
	t.Parallel()
	parts := func(r *run) (first, second *host, firstReal, secondReal []*host) {
		return r.host("127.0.71.10"), r.host("127.0.71.20"), r.hostsOf("real1", "real2", "real3"), r.hostsOf("real4", "real5")
	}
	compare(t, scenario{
		name:  "vip.example",
		zones: []source{sample("vip.example")},
		setUp: func(r *run) {
			first, second, firstReal, secondReal := parts(r)
			r.serveWeb(append(firstReal, secondReal...)...)
			r.serveBalancer(first, firstReal...)
			r.serveBalancer(second, secondReal...)
		},
		play: func(r *run) {
			first, second, firstReal, secondReal := parts(r)
			r.browse("healthy", r.url("www"), balancerRequests)
			r.afterFault("kill balancer", func() { r.kill(first) })
			r.afterFault("kill one real server", func() { r.kill(firstReal[0]) })
			r.afterFault("kill all real servers of a balancer", func() {
				r.kill(firstReal...)
				emptyBalancer(first)
			})
			r.afterFault("one real server is left", func() {
				r.kill(firstReal[:2]...)
				r.settle()
				r.kill(append(secondReal, second)...)
			})
			r.browse("repaired", r.url("www"), balancerRequests)
		},
		better: []string{"kill all real servers"},
	})
}

// The pair's active nodes are balancers, each in front of the other node of its site.
func TestBalancerActivePassive(t *testing.T) {
	t.Parallel()
	compare(t, scenario{
		name:  "cluster.example behind HAProxy",
		zones: []source{sample("cluster.example")},
		setUp: func(r *run) {
			r.serveWeb(r.hostsOf("lon2", "nyc2")...)
			r.serveBalancer(r.hostsOf("lon1")[0], r.hostsOf("lon2")...)
			r.serveBalancer(r.hostsOf("nyc1")[0], r.hostsOf("nyc2")...)
		},
		play: func(r *run) {
			balancers, behind := r.hostsOf("lon1", "nyc1"), r.hostsOf("lon2", "nyc2")
			r.browse("healthy", r.url("www"), balancerRequests)
			r.afterFault("kill active balancer", func() { r.kill(balancers[0]) })
			r.afterFault("kill active web server", func() {
				r.kill(behind[0])
				emptyBalancer(balancers[0])
			})
			r.afterFault("kill passive site", func() { r.kill(balancers[1], behind[1]) })

			r.kill(behind...)
			emptyBalancer(balancers...)
			r.settle()
			if r.steered {
				r.wantAnswer("both sites have failed at once", "www", balancers[0].addrs[0])
			}
			r.repair()
			r.settle()
			r.browse("both sites have returned", r.url("www"), balancerRequests)
		},
		better: []string{"kill active web server"},
	})
}

func (r *run) wantAnswer(when, name string, want netip.Addr) {
	r.Helper()
	if got := addressesOf(r.ask(name, dns.TypeA).Answer); len(got) != 1 || got[0] != want {
		r.Errorf("%s: %s is %v, want %v", when, name, got, want)
	}
}

// farmMachine is a web server of the farm, or a stranger's at the same address.
type farmMachine struct {
	r      *run
	host   *host
	server *http.Server // nil while it is dead
	// listeners are closed by kill: the server does not know one until its goroutine has started.
	listeners []net.Listener
	probes    atomic.Int32
}

func (r *run) serveFarm(hosts ...*host) {
	for _, h := range hosts {
		m := &farmMachine{r: r, host: h}
		m.repair()
		h.server = m
	}
}

func (m *farmMachine) start(health, page string) {
	routes := http.NewServeMux()
	routes.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) {
		m.probes.Add(1)
		fmt.Fprint(w, health)
	})
	routes.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, page) })
	server := &http.Server{Handler: routes, ReadHeaderTimeout: time.Minute}
	server.SetKeepAlivesEnabled(false)
	m.server = server
	for _, addr := range m.host.addrs {
		listener, err := net.Listen("tcp", netip.AddrPortFrom(addr, 80).String())
		m.r.must(err)
		m.listeners = append(m.listeners, listener)
		go func() { _ = server.Serve(listener) }()
	}
}

func (m *farmMachine) kill() {
	for _, listener := range m.listeners {
		_ = listener.Close()
	}
	if m.server != nil {
		_ = m.server.Close()
	}
	m.server = nil
	m.listeners = nil
}

func (m *farmMachine) repair() {
	m.kill()
	m.start("web.farm.example", m.host.name)
}

func (m *farmMachine) slow() { m.r.Fatal("the farm's scenario has no slow machines") }

// giveToStranger starts somebody else's web server at the address of a dead machine. It returns when
// geodns has probed the stranger often enough to accept one that passes.
func (m *farmMachine) giveToStranger() {
	m.probes.Store(0)
	m.start("ok", "failed: a stranger's page")
	if m.r.steered {
		const enough = 8
		m.r.must(harness.Retry(2*harness.Patience, probeEvery, func() error {
			if got := m.probes.Load(); got < enough {
				return fmt.Errorf("the stranger got %d probes, want %d", got, enough)
			}
			return nil
		}))
		time.Sleep(cacheLife) // the TTL ends
	}
}

func TestBalancerFarm(t *testing.T) {
	t.Parallel()
	const secret = "d2ViIG1hY2hpbmVzIG9mIGZhcm0uZXhhbXBsZSwgMzI="
	const newcomer = "127.0.91.7"
	compare(t, scenario{
		name:       "farm.example",
		zones:      []source{sample("farm.example")},
		config:     fmt.Sprintf("keys: [{name: web.farm.example, algorithm: hmac-sha256, secret: %q}]\n", secret),
		zoneConfig: `updates: [{key: web.farm.example, names: [www, "*.web"], types: [A, AAAA]}]`,
		variants:   oneFamily,
		uncached:   true,
		setUp:      func(r *run) { r.serveFarm(append(r.hostsOf("www"), r.host(newcomer))...) },
		play: func(r *run) {
			r.register("www", newcomer, secret)
			r.settle()
			r.browse("a machine has joined", r.url("www"), balancerRequests)
			r.afterFault("kill site", func() { r.kill(atSite(append(r.hostsOf("www"), r.host(newcomer)), "lon")...) })
			r.kill(r.host(newcomer))
			r.settle()
			r.browse("kill machine", r.url("www"), balancerRequests)
			r.host(newcomer).server.(*farmMachine).giveToStranger()
			r.browse("a stranger has its address", r.url("www"), 4*balancerRequests)
			got := addressesOf(r.ask("www", dns.TypeA).Answer)
			if r.steered && slices.Contains(got, netip.MustParseAddr(newcomer)) {
				r.Errorf("a stranger has the address %s, and www is %v; want it left out", newcomer, got)
			}
		},
		better: []string{"a stranger"},
	})
}

// register adds an address to a name, as a machine of the farm does when it starts.
func (r *run) register(name, address, secret string) {
	const key = "web.farm.example."
	rr, err := dns.NewRR(r.absolute(name) + " 0 A " + address)
	r.must(err)
	update := new(dns.Msg).SetUpdate(r.absolute("@"))
	update.Insert([]dns.RR{rr})
	update.SetTsig(key, dns.HmacSHA256, 300, time.Now().Unix())
	client := dns.Client{Net: "tcp", TsigSecret: map[string]string{key: secret}, Timeout: harness.Patience}
	response, _, err := client.Exchange(update, netip.AddrPortFrom(r.nameServers()[0], 53).String())
	r.must(err)
	if response.Rcode != dns.RcodeSuccess {
		r.Fatalf("the update of %s got %s, want NOERROR", name, dns.RcodeToString[response.Rcode])
	}
}
