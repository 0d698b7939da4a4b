package upgrade

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

const lon, nyc = "127.1.0.1", "127.2.0.1"

// failoverZone has www, which fails back at once, and db, which waits for a command.
func failoverZone(l net.Listener) string {
	return strings.Replace(zoneText, "check=none", "check=c", 1) + fmt.Sprintf(`db 60 A 127.1.0.1
db 60 A 127.2.0.1
db._steer 60 TXT "v=steer2; policy=failover; order=lon,nyc; check=c; failback=manual"
c._check 60 TXT "v=check1; type=agent; port=%d; every=200ms; timeout=200ms; fall=15; rise=1"
`, l.Addr().(*net.TCPAddr).Port)
}

// startFailovers starts a server with failoverZone. The agent in nyc replies "up", and that in lon what
// was last passed to set.
func startFailovers(t testing.TB, adjust func(*server)) (s *server, set func(reply string)) {
	l, err := net.Listen("tcp4", ":0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	var reply atomic.Value
	reply.Store("up")
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			if strings.HasPrefix(c.LocalAddr().String(), lon) {
				fmt.Fprintln(c, reply.Load())
			} else {
				fmt.Fprintln(c, "up")
			}
			_ = c.Close()
		}
	}()
	return start(t, func(s *server) {
		s.config = "probe-allow: [127.0.0.0/8]\n" + s.config
		s.configure()
		s.Write("zones/a.example.zone", failoverZone(l))
		adjust(s)
	}), func(text string) { reply.Store(text) }
}

func (s *server) awaitAnswer(host, address string) {
	s.Helper()
	s.await(host+" to be "+address, func() bool { return s.expect("udp", host, address) == nil })
}

// A node fails and recovers while the store is with the new process, so only the old one can know of it.
func TestFailoverDuringUpgrade(t *testing.T) {
	t.Parallel()
	outage := func(s *server, set func(string)) {
		set("down")
		s.awaitAnswer("www", nyc)
		s.awaitAnswer("db", nyc)
		set("up")
		s.awaitAnswer("www", lon)
	}
	remembered := func(s *server) {
		s.must(s.expect("udp", "db", nyc))
		s.upgrade() // it has been stored, too
		s.must(s.expect("udp", "db", nyc))
		s.awaitAnswer("www", lon)
	}
	t.Run("succeeds", func(t *testing.T) {
		t.Parallel()
		s, set := startFailovers(t, func(*server) {})
		s.upgradeAround(func() {}, func() { outage(s, set) })
		remembered(s)
	})
	// Only the new process asks the secondary, and a command outranks the old process's automatic switch.
	t.Run("keeps a secondary's command", func(t *testing.T) {
		t.Parallel()
		s, set := startFailovers(t, func(*server) {})
		awaitFetch := s.addSecondary("active=lon; commands=1")
		s.upgradeAround(awaitFetch, func() { outage(s, set) })
		s.must(s.expect("udp", "db", lon))
	})
	t.Run("fails", func(t *testing.T) {
		t.Parallel()
		s, set := startFailovers(t, func(*server) {})
		crash, wait := s.hang("still running")
		outage(s, set)
		crash()
		wait()
		s.InstallBinary(target.Binary)
		remembered(s)
	})
}

// upgradeAround upgrades the server, and calls during while the new process is stopped with the store open.
// The new process is stopped once ready has returned.
func (s *server) upgradeAround(ready, during func()) {
	s.Helper()
	// The new process waits for the first result of a check that the old one does not have.
	gate, err := net.Listen("tcp4", lon+":0")
	s.must(err)
	defer gate.Close()
	s.Write("next.zone", strings.NewReplacer("check=none", "check=gate").Replace(zoneText)+
		fmt.Sprintf("gate._check 60 TXT \"v=check1; type=agent; port=%d; every=1m; timeout=1m\"\n", gate.Addr().(*net.TCPAddr).Port))
	s.must(os.Mkdir(s.Path("next"), 0o755))
	s.must(os.Rename(s.Path("next.zone"), s.Path("next/b.example.zone")))
	s.must(os.Link(s.Path("zones/a.example.zone"), s.Path("next/a.example.zone")))
	s.configure("zones: zones", "zones: next\nstart-wait: 1m")
	var upgrade sync.WaitGroup
	var result control.UpgradeResult
	var failure error
	upgrade.Go(func() {
		defer gate.Close() // after an early failure, no probe will come
		result, failure = s.client().Upgrade(s.Context(), control.UpgradeRequest{Timeout: 300})
	})
	probe, err := gate.Accept()
	if err != nil {
		upgrade.Wait()
		s.Fatalf("got %v, want a probe from the new process; the upgrade returned %v", err, failure)
	}
	ready()
	next := s.child()
	s.must(syscall.Kill(next, syscall.SIGSTOP))
	during()
	s.must(syscall.Kill(next, syscall.SIGCONT))
	fmt.Fprintln(probe, "up")
	_ = probe.Close()
	upgrade.Wait()
	s.must(failure)
	s.awaitExit(s.pid)
	s.pid = result.PID
}

// addSecondary starts a mock secondary that offers a decision for db, and adds it to the next configuration.
// awaitFetch waits until a server has been sent the decision.
func (s *server) addSecondary(decision string) (awaitFetch func()) {
	s.Helper()
	soa, err := dns.NewRR("_state.a.example. 0 SOA . . 0 0 0 0 0")
	s.must(err)
	ns, err := dns.NewRR("_state.a.example. 0 NS .")
	s.must(err)
	state, err := dns.NewRR(`db._state.a.example. 0 TXT "v=state1; ` + decision + `"`)
	s.must(err)
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	s.must(err)
	s.Cleanup(func() { _ = l.Close() })
	var fetched atomic.Bool
	offer := func(w dns.ResponseWriter, q *dns.Msg) {
		r := new(dns.Msg).SetReply(q)
		r.Authoritative = true
		r.Answer = []dns.RR{soa, ns, state, soa}
		err := w.WriteMsg(signed(r))
		// The server also asks for the serials of its zones, and may do so first.
		if err == nil && q.Question[0].Name == soa.Header().Name {
			fetched.Store(true)
		}
	}
	mock := dns.Server{
		Listener: l, Handler: dns.HandlerFunc(offer), TsigSecret: map[string]string{"key.": secret},
		ReadTimeout: harness.Patience, // the default would disconnect a server that stalls for two seconds
	}
	go func() { _ = mock.ActivateAndServe() }()
	s.config = strings.Replace(s.config, "transfer: {", fmt.Sprintf("transfer: {decisions: [key.], notify: [{to: %q, key: key.}], ", l.Addr()), 1)
	return func() { s.await("the decision to be fetched", fetched.Load) }
}

// child returns the process that the server has started.
func (s *server) child() int {
	s.Helper()
	all, _ := os.ReadDir("/proc")
	for _, e := range all {
		if status, _ := os.ReadFile("/proc/" + e.Name() + "/status"); strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", s.pid)) {
			pid, err := strconv.Atoi(e.Name())
			s.must(err)
			return pid
		}
	}
	s.Fatal("the new process was not found")
	return 0
}

// BenchmarkFailoverGap upgrades a server with GEODNS_TEST_SIZE zones that each have a failover, while an agent
// drains and restores a node without a pause. It reports the longest wait for the answer to follow, which
// includes up to 0.2 s for the next probe. GEODNS_TEST_PREVIOUS may name the binary to upgrade from.
func BenchmarkFailoverGap(b *testing.B) {
	zones := suite.Size(b, 10_000)
	s, set := startFailovers(b, func(s *server) {
		s.InstallBinary(cmp.Or(suite.Previous(b), target.Binary))
		for i := range zones {
			s.Write(fmt.Sprintf("zones/z%d.example.zone", i), zoneText)
		}
	})
	s.InstallBinary(target.Binary)
	var done atomic.Bool
	var longest time.Duration
	var agent sync.WaitGroup
	agent.Go(func() {
		for i := 0; !done.Load(); i++ {
			begin := time.Now()
			set([]string{"drain", "up"}[i%2])
			for s.expect("udp", "www", []string{nyc, lon}[i%2]) != nil && time.Since(begin) < 5*time.Minute {
				time.Sleep(5 * time.Millisecond)
			}
			longest = max(longest, time.Since(begin))
		}
	})
	r, err := s.client().Upgrade(b.Context(), control.UpgradeRequest{Timeout: 300})
	done.Store(true)
	agent.Wait()
	s.must(err)
	b.ReportMetric(longest.Seconds(), "no-failover-s")
	b.ReportMetric(r.Held, "held-s")
	b.ReportMetric(0, "ns/op")
}
