package upgrade

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// load runs every kind of client, without retries. stop checks that nothing was lost.
func (s *server) load(perSecond int) (stop func() (udp harness.SteadyResult, others int64)) {
	_, err := s.Run("drain", "lon")
	s.must(err)
	stopUDP := harness.Steady(s.TB, s.addr, "www.a.example.", perSecond)
	var added sync.Map
	var done atomic.Int64
	update := func(network string) func() error {
		return func() error {
			host := fmt.Sprint(network, done.Load())
			err := s.add(network, host)
			if err == nil {
				added.Store(host, true)
			}
			return err
		}
	}
	var stopped atomic.Bool
	var clients sync.WaitGroup
	for name, do := range map[string]func() error{
		"UDP update": update("udp"),
		"TCP update": update("tcp"),
		"TCP query":  func() error { return s.expect("tcp", "www", "127.2.0.1") },
		"transfer":   s.transfer,
		"HTTP":       s.healthy,
		"remote command": func() error {
			c, err := control.NewRemoteClient([]string{"http://" + s.api}, secret, nil)
			if err == nil {
				_, err = c.SwitchOff(s.Context(), "", "lon")
			}
			return err
		},
		"command": func() error {
			_, err := s.client().Status(s.Context(), false)
			return err
		},
	} {
		clients.Go(func() {
			for ; !stopped.Load(); time.Sleep(20 * time.Millisecond) { // paces the requests
				began := time.Now()
				if err := do(); s.closedOnStall(err, time.Since(began)) {
					s.Logf("%s stalled for %v: %v", name, time.Since(began), err)
				} else if err != nil {
					s.Errorf("at %s, the client %s failed: %v", time.Now().Format(time.StampMilli), name, err)
					return
				}
				done.Add(1)
			}
		})
	}
	end := func() { stopped.Store(true); clients.Wait() }
	s.Cleanup(end)
	return func() (harness.SteadyResult, int64) {
		end()
		udp := stopUDP()
		if udp.Lost > 0 || udp.Sent == 0 {
			s.Errorf("lost %d of %d queries", udp.Lost, udp.Sent)
		}
		for host := range added.Range {
			s.must(s.expect("udp", host.(string), "127.0.0.9"))
		}
		return udp, done.Load()
	}
}

// closedOnStall reports whether err may come from the documented limit that the old process waits only
// a second for a new connection's request. Benchmarks need an idle machine, and excuse nothing.
func (s *server) closedOnStall(err error, took time.Duration) bool {
	_, measuring := s.TB.(*testing.B)
	return err != nil && !measuring && took >= time.Second && connectionClosed.MatchString(err.Error())
}

var connectionClosed = regexp.MustCompile("EOF|connection reset|broken pipe|closed idle connection")

func (s *server) client() *control.Client { return control.NewClient(s.Path("control.sock")) }

func (s *server) transfer() error {
	t := dns.Transfer{DialTimeout: harness.Patience, ReadTimeout: harness.Patience, TsigSecret: map[string]string{"key.": secret}}
	messages, err := t.In(signed(new(dns.Msg).SetAxfr("a.example.")), s.addr)
	if err == nil {
		for m := range messages {
			err = errors.Join(err, m.Error)
		}
	}
	return err
}

func (s *server) healthy() error {
	c := http.Client{Timeout: harness.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	res, err := c.Get("http://" + s.http + "/healthz")
	if err != nil {
		return err
	}
	if res.StatusCode != http.StatusOK {
		err = errors.New(res.Status)
	}
	return errors.Join(err, res.Body.Close())
}

// attempts returns upgrades to working and broken binaries.
func (s *server) attempts() []func() {
	good := func() { s.InstallBinary(target.Binary); s.upgrade() }
	return []func(){
		good, good,
		func() { s.installScript("exit 3"); s.failUpgrade("exit status 3") },
		func() {
			s.installScript("exec sleep 60")
			s.failUpgrade("did not read its files", "--timeout", "300ms")
		},
		good,
		func() { s.installFaulty("crash"); s.failUpgrade("exit status 7") },
		func() {
			s.installFaulty("hang")
			s.await("a timeout with the store open", func() bool { // a slow machine may time out earlier
				out, _ := s.Run("upgrade", "--timeout", "500ms")
				return strings.Contains(out, "did not open the store")
			})
		},
		good,
	}
}

func TestNothingIsLost(t *testing.T) {
	s := start(t)
	sockets := s.descriptors("socket")
	stop := s.load(500)
	for _, attempt := range s.attempts() {
		attempt()
	}
	s.installFaulty("crash")
	s.failUpgrade("exit status 7")
	stop()
	s.await("all extra sockets to be closed", func() bool { return s.descriptors("socket") <= sockets })
	s.must(syscall.Kill(s.pid, syscall.SIGTERM))
	s.awaitExit(s.pid)
	if _, err := os.Stat(s.Path("control.sock")); err == nil {
		t.Error("the control socket was left behind")
	}
}

// BenchmarkUpgrade upgrades once a second for a minute, under 50,000 queries a second.
func BenchmarkUpgrade(b *testing.B) {
	for _, kind := range []string{"working", "mixed"} {
		b.Run(kind, func(b *testing.B) {
			s := start(b)
			stop, attempts, tick := s.load(50_000), s.attempts(), time.Tick(time.Second)
			if kind == "working" {
				attempts = attempts[:1]
			}
			for i := range 60 {
				attempts[i%len(attempts)]()
				<-tick
			}
			udp, others := stop()
			b.ReportMetric(float64(udp.Sent), "queries")
			b.ReportMetric(float64(udp.Lost), "lost")
			b.ReportMetric(udp.Longest.Seconds()*1000, "longest-ms")
			b.ReportMetric(float64(others), "other-requests")
		})
	}
}

// BenchmarkManyZones upgrades a large server under 10,000 queries a second.
func BenchmarkManyZones(b *testing.B) {
	plain, _, _ := strings.Cut(zoneText, "lon._site")
	for _, zones := range []int{10_000, 120_000} {
		b.Run(fmt.Sprint(zones), func(b *testing.B) {
			s := start(b, func(s *server) {
				for i := range zones {
					s.Write(fmt.Sprintf("zones/z%d.example.zone", i), plain)
				}
			})
			s.upgrade() // waits until the zones are stored
			stop := harness.Steady(s.TB, s.addr, "www.a.example.", 10_000)
			r, err := s.client().Upgrade(b.Context(), control.UpgradeRequest{})
			s.must(err)
			s.awaitExit(s.pid)
			udp := stop()
			b.ReportMetric(r.Seconds, "total-s")
			b.ReportMetric(r.Held, "held-s")
			b.ReportMetric(float64(udp.Sent), "queries")
			b.ReportMetric(float64(udp.Lost), "lost")
			b.ReportMetric(udp.Longest.Seconds()*1000, "longest-ms")
		})
	}
}

func TestBadFilesKeepTheOldProcess(t *testing.T) {
	t.Parallel()
	s := start(t)
	stop := s.load(200)
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	defer busy.Close()
	s.Write("junk.mmdb", "junk")
	for _, c := range []struct{ old, new, reason string }{
		{"zones:", "zonez:", "geodns.yaml:3:1"},
		{"zones: zones", "zones: missing", "missing"},
		{"zones:", "geo: {database: junk.mmdb}\nzones:", "junk.mmdb"},
		{s.http, busy.Addr().String(), "cannot listen for HTTP"},
		{"control.sock", "/proc/control.sock", "control socket"},
		{s.addr, s.addr + ", " + busy.Addr().String(), "already in use"},
	} {
		s.configure(c.old, c.new)
		s.failUpgrade(c.reason)
	}
	s.configure()
	s.installScript(target.Binary + ` "$@"; true`)
	s.failUpgrade("must use exec")
	s.InstallBinary("missing")
	s.failUpgrade("no such file")
	stop()
}

func TestChangedAddresses(t *testing.T) {
	t.Parallel()
	s := start(t)
	old, next := s.addr, harness.FreePort(t).String()
	oldHTTP := s.http
	s.http = harness.FreePort(t).String()
	s.configure(old, next, oldHTTP, s.http)
	s.upgrade()
	if err := s.expect("udp", "www", "127.1.0.1"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("the old address is still open: %v", err)
	}
	s.addr = next
	s.must(errors.Join(s.add("tcp", "new"), s.healthy()))
}

func TestWithoutStore(t *testing.T) {
	t.Parallel()
	s := start(t, func(s *server) { s.configure("geodns.db", `""`, "zone: {", "# {") })
	s.failUpgrade("no store")
	s.upgrade("--force")
	s.must(s.expect("udp", "www", "127.1.0.1"))
}

// The temporary store could take the update, but a restart would lose it.
func TestUnusableStoreAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	s := start(t, func(s *server) {
		s.configure("{key: key.}", "{key: key., acme: true}")
		s.MustShell("mkdir geodns.db.serials")
	})
	s.awaitLog("store-open-failed")
	s.must(s.expect("udp", "www", "127.1.0.1"))
	challenge, _ := dns.NewRR("_acme-challenge.a.example. 60 TXT token")
	update := new(dns.Msg).SetUpdate("a.example.")
	update.Insert([]dns.RR{challenge})
	if r, err := s.exchange("tcp", signed(update)); r == nil || r.Rcode != dns.RcodeServerFailure {
		t.Errorf("the update got %v, want SERVFAIL", err)
	}
	if out := s.MustRun("drain", "lon", "--force"); !strings.Contains(out, "lost on restart") {
		t.Errorf("the drain printed %q, want a warning that a restart undoes it", out)
	}
	s.failUpgrade("could be lost")
}

func TestLockedStoreRefusesEvenAForcedUpgrade(t *testing.T) {
	t.Parallel()
	s, other := start(t), start(t)
	s.configure("store: geodns.db", "store: "+other.Path("geodns.db"))
	s.failUpgrade("the file is in use", "--force")
	s.must(s.add("tcp", "after"))
}

// frame adds the length prefix of TCP.
func frame(msg []byte) []byte {
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(msg))), msg...)
}

// The old process waits for the rest of a query, and never answers it from outdated data.
func TestLateRequests(t *testing.T) {
	s := start(t)
	s.retry(time.Second, func() bool {
		conn, err := dns.Dial("tcp", s.addr)
		s.must(err)
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(harness.Patience))
		receive := func(rcode int) bool {
			msg, err := conn.ReadMsgHeader(nil)
			if err == nil && int(msg[3]&15) != rcode {
				t.Fatalf("got %x, want RCODE %d", msg, rcode)
			}
			return err == nil
		}
		host := fmt.Sprint("late", s.pid)
		query, _ := question(host).Pack()
		update, _, _ := dns.TsigGenerate(addition(host), secret, "", false)
		_, _ = conn.Conn.Write(append(frame(query), frame(update)[:5]...))
		receive(dns.RcodeNameError)
		defer s.awaitExit(s.beginUpgrade())
		_, _ = conn.Conn.Write(append(frame(update)[5:], frame(query)...))
		updated := receive(dns.RcodeSuccess)
		return updated && receive(dns.RcodeSuccess)
	})
}

// The new process accepts updates that were signed before it started, but applies none twice.
func TestReplays(t *testing.T) {
	t.Parallel()
	s := start(t)
	at := time.Now().Unix()
	set := func(address string) {
		rr, _ := dns.NewRR("host.a.example. 60 A " + address)
		m := new(dns.Msg).SetUpdate("a.example.")
		m.Id = 1
		m.RemoveRRset([]dns.RR{rr})
		m.Insert([]dns.RR{rr})
		_, err := s.exchange("udp", m.SetTsig("key.", dns.HmacSHA256, 300, at))
		s.must(err)
	}
	set("127.0.0.1")
	s.await("the next second", func() bool { return time.Now().Unix() > at })
	s.upgrade()
	set("127.0.0.2")
	set("127.0.0.1")
	s.must(s.expect("udp", "host", "127.0.0.2"))
}

// hang starts an upgrade that hangs with the store open. crash kills the new process.
func (s *server) hang(reason string) (crash, wait func()) {
	s.installFaulty("hang")
	var command sync.WaitGroup
	command.Go(func() { s.failUpgrade(reason) })
	s.awaitLog("hanging as")
	_, rest, _ := strings.Cut(s.WholeLog(), "hanging as")
	var pid int
	_, err := fmt.Sscan(rest, &pid)
	s.must(err)
	return func() { s.must(syscall.Kill(pid, syscall.SIGKILL)) }, command.Wait
}

func TestStopDuringUpgrade(t *testing.T) {
	t.Parallel()
	s := start(t)
	_, wait := s.hang("shutting down")
	s.must(syscall.Kill(s.pid, syscall.SIGTERM))
	wait()
	s.awaitExit(s.pid)
	if syscall.Kill(-s.pid, 0) == nil {
		t.Error("the new process is still running")
	}
}

// The old process answers until it can resume, and then catches up with what it missed.
func TestResumeIsRetried(t *testing.T) {
	t.Parallel()
	s := start(t)
	stop := s.load(200)
	crash, wait := s.hang("cannot resume")
	s.Write("zones/a.example.zone", zoneText+"edited 60 A 127.0.0.2\n")
	s.configure("zones:", "shrink-limit: 70%\nzones:")
	s.must(syscall.Kill(s.pid, syscall.SIGHUP))
	s.must(os.Rename(s.Path("zones"), s.Path("away")))
	crash()
	wait()
	s.must(os.Rename(s.Path("away"), s.Path("zones")))
	s.awaitLog(`"keys":"shrink-limit"`)
	s.must(s.expect("udp", "edited", "127.0.0.2"))
	stop()
}

// An unprivileged server keeps what its capabilities gave it, although it has dropped CAP_BPF.
func TestCapabilities(t *testing.T) {
	harness.NeedsNamespaces(t)
	bpf, _ := unix.PrctlRetInt(unix.PR_CAPBSET_READ, unix.CAP_BPF, 0, 0, 0)
	if ids, _ := os.ReadFile("/proc/self/uid_map"); !strings.Contains(string(ids), "4294967295") || bpf != 1 {
		needs.Unmet(t, "root with CAP_BPF")
	}
	t.Parallel()
	s := start(t, func(s *server) {
		s.MustShell("cp --remove-destination " + target.Binary + " ../geodns; chown -R 65534 ..")
		const capabilities = "+net_bind_service,+bpf"
		s.Launcher = []string{"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--inh-caps", capabilities, "--ambient-caps", capabilities}
	})
	s.upgrade()
	s.upgrade()
	if s.descriptors("bpf-map") != 1 || strings.Contains(s.WholeLog(), "priority-unavailable") {
		t.Error("verified clients have lost their priority")
	}
	s.configure(s.addr, "127.0.0.1:53")
	s.MustShell("chown 65534 geodns.yaml")
	s.upgrade()
}
