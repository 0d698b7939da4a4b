package lab

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"

	"github.com/miekg/dns"
)

// This file measures the manual's recommended settings against nodes that half fail, in real time.

const (
	healthPage    = "docs/health.md"
	errorsHeading = "Errors that only users see"
	// envWithout lists tags to leave out of the settings, for a release that lacks them.
	envWithout = "GEODNS_TEST_WITHOUT"
	// usersPath is what users request. No probe does.
	usersPath = "/shop"
)

// halfNode is an HTTPS server that can fail some of its requests, and counts them for Prometheus.
// Its port 80 redirects to HTTPS.
type halfNode struct {
	r    *run
	addr string
	// slowShare of all replies take eight seconds. errorShare of the users' requests fail, but no probe does.
	slowShare, errorShare atomic.Int32 // percent
	good, bad             atomic.Int64
	certificate           atomic.Pointer[tls.Certificate]
	listeners             []net.Listener
}

func (n *halfNode) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if request.TLS == nil {
		http.Redirect(w, request, "https://"+request.Host+request.RequestURI, http.StatusMovedPermanently)
		return
	}
	if rand.Int32N(100) < n.slowShare.Load() {
		time.Sleep(8 * time.Second) // the slow reply is the fault
	}
	switch {
	case request.URL.Path != usersPath:
	case rand.Int32N(100) < n.errorShare.Load():
		n.bad.Add(1)
		w.WriteHeader(http.StatusInternalServerError)
	default:
		n.good.Add(1)
		fmt.Fprint(w, n.addr)
	}
}

func (n *halfNode) metrics(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintf(w, "http_requests_total{code=\"200\"} %d\nhttp_requests_total{code=\"500\"} %d\n", n.good.Load(), n.bad.Load())
}

func (n *halfNode) start() {
	config := &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return n.certificate.Load(), nil }}
	secure, err := tls.Listen("tcp", n.addr+":443", config)
	n.r.must(err)
	plain, err := net.Listen("tcp", n.addr+":80")
	n.r.must(err)
	n.listeners = []net.Listener{secure, plain}
	server := &http.Server{Handler: n, ErrorLog: log.New(io.Discard, "", 0)}
	server.SetKeepAlivesEnabled(false)
	for _, listener := range n.listeners {
		go func() { _ = server.Serve(listener) }()
	}
}

func (n *halfNode) stop() {
	for _, listener := range n.listeners {
		_ = listener.Close()
	}
}

// halfCluster has two nodes in London, two in New York, and the recipe's Prometheus.
type halfCluster struct {
	london, all []*halfNode
	expired     *tls.Certificate
	prometheus  *os.Process
	// trusted has the valid and the expired certificate, as PEM.
	trusted string
}

// fenced returns the first block in a language below a heading of the health page.
func fenced(t testing.TB, heading, language string, n int) string {
	_, text, _ := strings.Cut(readTree(t, healthPage), " "+heading+"\n")
	blocks := regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(text, n+1)
	if len(blocks) <= n {
		t.Fatalf("%s has no %s block %d below the heading %q", healthPage, language, n, heading)
	}
	return blocks[n][1]
}

// certificateUntil returns a self-signed certificate for www, and its PEM text.
func certificateUntil(r *run, end time.Time) (*tls.Certificate, string) {
	text := harness.SelfSigned(r, "www."+strings.TrimSuffix(r.origin, "."), end)
	certificate, err := tls.X509KeyPair([]byte(text), []byte(text))
	r.must(err)
	return &certificate, text
}

func (h *halfCluster) startNodes(r *run) {
	valid, validText := certificateUntil(r, time.Now().AddDate(0, 2, 0))
	expired, expiredText := certificateUntil(r, time.Now().AddDate(0, 0, -1))
	h.expired = expired
	h.trusted = validText + expiredText
	r.write("ca.pem", h.trusted)
	for _, addr := range addressesOf(r.records("www", dns.TypeA)) {
		n := &halfNode{r: r, addr: addr.String()}
		n.certificate.Store(valid)
		n.start()
		h.all = append(h.all, n)
	}
	h.london = h.all[:2]
}

func (h *halfCluster) startPrometheus(r *run) {
	needs.Programs(r, "prometheus")
	var targets []string
	for _, n := range h.all {
		exporter, err := net.Listen("tcp", n.addr+":9100")
		r.must(err)
		go func() { _ = http.Serve(exporter, http.HandlerFunc(n.metrics)) }()
		targets = append(targets, n.addr+":9100")
	}
	script := strings.Replace(fenced(r, errorsHeading, "sh", 0), "prometheus.example.org", "127.0.0.1", 1)
	r.must(os.Chmod(r.write("failing-requests", script), 0o755))
	r.scenario.config = strings.Replace(fenced(r, errorsHeading, "yaml", 1), "/usr/local/bin", r.dir, 1)
	r.write("rules.yml", fenced(r, errorsHeading, "yaml", 0))
	r.write("prometheus.yml", "global: {scrape_interval: 5s, evaluation_interval: 5s}\nrule_files: [rules.yml]\n"+
		"scrape_configs: [{job_name: web, static_configs: [{targets: ["+strings.Join(targets, ", ")+"]}]}]\n")
	h.prometheus = r.daemon("prometheus", nil, "prometheus", "--config.file", "prometheus.yml",
		"--storage.tsdb.path", filepath.Join(r.dir, "tsdb"), "--web.listen-address", "127.0.0.1:9090").Process
}

// halfRequest makes one request as a browser would, which gives up after three seconds.
func halfRequest(r *run) string {
	c := r.clients[0]
	output := c.output("curl", "--disable", "--silent", "--fail", "--noproxy", "*", "--ipv4", "--max-time", "3", "--cacert", "ca.pem",
		"--write-out", "|%{errormsg}\n", "https://www."+r.origin+usersPath)
	return c.outcomes(output, 1)[0]
}

// browseFor starts four requests a second, however long each takes, and counts them.
func browseFor(r *run, phase string, length time.Duration) {
	const perSecond = 4
	outcomes := make([]string, int(length.Seconds()*perSecond))
	var requests sync.WaitGroup
	tick := time.Tick(time.Second / perSecond)
	for i := range outcomes {
		<-tick
		requests.Go(func() { outcomes[i] = halfRequest(r) })
	}
	requests.Wait()
	r.countOutcomes(phase, r.clients[0].name, outcomes)
}

// recommended returns the manual's settings for four nodes at two sites.
func recommended(withPrometheus bool) source {
	s := recipe(healthPage, "Recommended settings")
	if withPrometheus {
		s = s.amended(healthPage, errorsHeading, 0)
	}
	s = s.with(
		"www A 198.18.101.1", "www A 198.18.101.2", "www A 198.18.102.1", "www A 198.18.102.2",
		`lon._site TXT "v=site1; net=198.18.101.0/24; at=51.51,-0.13"`,
		`nyc._site TXT "v=site1; net=198.18.102.0/24; at=40.71,-74.01"`)
	for tag := range strings.FieldsSeq(os.Getenv(envWithout)) {
		s = s.replace("; "+tag, "")
	}
	return s
}

// halfSettings are the parts of the manual's settings that a scenario chooses.
type halfSettings struct {
	// prometheus adds the recipe for real traffic.
	prometheus bool
	// defaultTTL leaves out ttl=5.
	defaultTTL bool
}

// halfScenario plays a fault on a new cluster.
func halfScenario(name string, settings halfSettings, play func(r *run, h *halfCluster)) scenario {
	h := &halfCluster{}
	setUp := func(r *run) {
		r.zones[0].editTags("steer", func(_ string, t *tags) {
			t.remove("ttl")
			if !settings.defaultTTL {
				t.add("ttl", "5")
			}
		})
		h.startNodes(r)
		if settings.prometheus {
			h.startPrometheus(r)
		}
	}
	return scenario{
		name: name, zones: []source{recommended(settings.prometheus)}, realTimes: true,
		resolvers: []*resolverKind{unbound}, variants: []variant{{}},
		setUp: setUp,
		play:  func(r *run) { play(r, h) },
	}
}

func (h *halfCluster) flap(*run) {
	go func() {
		for tick := time.Tick(20 * time.Second); ; <-tick {
			for _, n := range h.london {
				n.stop()
			}
			<-tick
			for _, n := range h.london {
				n.start()
			}
		}
	}()
}

func (h *halfCluster) expire(*run) {
	for _, n := range h.london {
		n.certificate.Store(h.expired)
	}
}

func (h *halfCluster) cutOff(r *run) {
	for _, n := range h.london {
		r.dropArriving("ip daddr " + n.addr)
	}
}

// halfMeasurement counts the requests during a fault. Ten caches make the mean wait for a new answer
// exact to a twentieth of the TTL, whenever the verdict comes.
func halfMeasurement(name string, settings halfSettings, length time.Duration, begin func(*halfCluster, *run)) scenario {
	s := halfScenario(name, settings, func(r *run, h *halfCluster) {
		users := &crowd{
			r: r, trusted: h.trusted, patience: 3 * time.Second, ttl: 5 * time.Second, length: length,
			pause: func(time.Duration) time.Duration { return time.Second },
		}
		if settings.defaultTTL {
			users.ttl = defaultTTL
		} else {
			time.Sleep(defaultTTL - users.ttl) // the nodes have as many good probes as with the default TTL
		}
		users.start()
		begin(h, r)
		users.finish()
		users.count("fault", 0, length)
	})
	s.resolvers = caches(10)
	s.exceptions = []exception{{phase: "fault", why: "one site in each answer"}}
	return s
}

// TestHalfFailures prints the share of requests that succeed while nodes half fail. It enforces no figure.
func TestHalfFailures(t *testing.T) {
	length := suite.Measurement(t)
	t.Parallel()
	needs.Programs(t, "nft")
	for _, fault := range []struct {
		name  string
		begin func(h *halfCluster, r *run)
		// hidden is set if only real traffic shows the fault.
		hidden bool
		// repeats adds runs if chance decides when the probes notice the fault. The table has their sum.
		repeats int
	}{
		{name: "dead site", begin: (*halfCluster).cutOff},
		{name: "flapping site", begin: (*halfCluster).flap},
		{name: "expired certificate", begin: (*halfCluster).expire},
		{name: "slow replies", begin: func(h *halfCluster, _ *run) { h.london[0].slowShare.Store(40) }, repeats: 3},
		{name: "errors for users", begin: func(h *halfCluster, _ *run) { h.london[0].errorShare.Store(50) }, hidden: true},
	} {
		short := halfMeasurement(fault.name+", ttl=5", halfSettings{prometheus: fault.hidden}, length, fault.begin)
		long := halfMeasurement(fault.name+", default TTL", halfSettings{prometheus: fault.hidden, defaultTTL: true}, length, fault.begin)
		// The TTL does not matter to plain DNS.
		long.steeredOnly = true
		compare(t, short, long)
		short.steeredOnly = true
		for range fault.repeats {
			compare(t, short, long)
		}
	}
}

// Prometheus takes out a node that fails its users. A Prometheus that hangs or is down takes out none.
func TestErrorRateRecipe(t *testing.T) {
	t.Parallel()
	s := halfScenario("error rate", halfSettings{prometheus: true}, func(r *run, h *halfCluster) {
		answered := func(want int) func() bool {
			return func() bool { return !r.steered || len(r.clients[0].lookup("www", dns.TypeA).Answer) == want }
		}
		h.london[0].errorShare.Store(50)
		leftOut := harness.Within(3*time.Minute, time.Second/4, func() bool {
			halfRequest(r)
			return answered(1)()
		})
		if !leftOut {
			r.Fatalf("the answer is %v, want it without the failing node", r.clients[0].lookup("www", dns.TypeA).Answer)
		}
		browseFor(r, "left out", 10*time.Second)

		h.london[0].errorShare.Store(0)
		for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
			r.must(h.prometheus.Signal(signal))
			harness.Await(r, "both nodes are in the answers", answered(2))
			browseFor(r, "without Prometheus", 20*time.Second)
			if !answered(2)() {
				r.Errorf("after %v to Prometheus, the answer is %v, want both nodes", signal, r.clients[0].lookup("www", dns.TypeA).Answer)
			}
		}
	})
	compare(t, s)
}
