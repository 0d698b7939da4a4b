package nodes

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// rehearsal is a server with two sites for running drills. London's nodes have the low addresses
// and New York's the high ones.
type rehearsal struct {
	*cluster
	promise  time.Duration
	socket   string
	lon, nyc []netip.Addr
	logs     []string // access logs of London's nodes
}

// newRehearsal starts the server. promise is the failover deadline that follows from timing.
func newRehearsal(t *testing.T, timing string, promise time.Duration) *rehearsal {
	c := newCluster(t)
	r := &rehearsal{
		cluster: c, promise: promise, socket: filepath.Join(c.dir, "control.sock"),
		lon: []netip.Addr{c.addr(10), c.addr(11)}, nyc: []netip.Addr{c.addr(140), c.addr(141)},
	}
	for _, a := range r.lon {
		r.logs = append(r.logs, r.loggingWeb(a))
	}
	c.webs(140, 141)
	c.zone(`
www   30 A ADDR.10
www   30 A ADDR.11
www   30 A ADDR.140
www   30 A ADDR.141
order 30 A ADDR.10
order 30 A ADDR.140
solo  30 A ADDR.10
far   30 A ADDR.140
blind 30 A ADDR.11
blind 30 A ADDR.141
lon._site  TXT "v=site1; net=ADDR.0/25; at=51.51,-0.13"
nyc._site  TXT "v=site1; net=ADDR.128/25; at=40.71,-74.01"
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; ` + timing + `"
held._check TXT "v=check1; type=tcp; port=PORT; hold=yes; ` + timing + `"
www._steer   TXT "v=steer2; policy=nearest; check=web; ttl=5-60"
order._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=held"
solo._steer  TXT "v=steer2; check=web"
far._steer   TXT "v=steer2; check=web"
blind._steer TXT "v=steer2; check=none; policy=nearest"
`)
	write(t, c.dir, "networks.csv", networks)
	s, err := target.Start(harness.Spec{Dir: c.dir, Probes: c.probes, Config: `listen: ["127.0.0.1:@PORT@"]
zones: zones
store: geodns.db
control: control.sock
http: ""
geo: {networks: networks.csv}
probe-allow: [127.0.0.0/8]
`})
	if err != nil {
		t.Fatal(err)
	}
	c.server = s
	t.Cleanup(func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		} else if t.Failed() {
			t.Logf("the server printed:\n%s", s.Log())
		}
	})
	return r
}

// loggingWeb is like web, but with an access log.
func (c *cluster) loggingWeb(addr netip.Addr) (log string) {
	c.t.Helper()
	log = filepath.Join(c.t.TempDir(), "requests.log")
	c.nginx(addr, nil, fmt.Sprintf(`server { listen %s; access_log %s; location = /healthz { return 200 "ready\n"; } }`,
		netip.AddrPortFrom(addr, uint16(c.port)), log))
	return log
}

// requests returns the number of probes that London's nodes have logged.
func (r *rehearsal) requests() (n int) {
	r.t.Helper()
	for _, log := range r.logs {
		text, err := os.ReadFile(log)
		if err != nil {
			r.t.Fatal(err)
		}
		n += bytes.Count(text, []byte("/healthz"))
	}
	return n
}

// drill runs a geodns drill command and waits for it to exit.
func (r *rehearsal) drill(args ...string) (code int, stdout, stderr string) {
	r.t.Helper()
	p := r.start(args...)
	return p.wait()
}

// rehearsing is a running geodns drill command.
type rehearsing struct {
	t        *testing.T
	cmd      *exec.Cmd
	out, err bytes.Buffer
}

func (r *rehearsal) start(args ...string) *rehearsing {
	r.t.Helper()
	p := &rehearsing{t: r.t, cmd: exec.Command(target.Binary, append(append([]string{"drill"}, args...), "--socket", r.socket)...)}
	p.cmd.Stdout, p.cmd.Stderr = &p.out, &p.err
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := p.cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
	return p
}

func (p *rehearsing) wait() (code int, stdout, stderr string) {
	p.t.Helper()
	err := p.cmd.Wait()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		p.t.Fatal(err)
	}
	return p.cmd.ProcessState.ExitCode(), p.out.String(), p.err.String()
}

// forecast holds the relevant fields of a drill plan.
type forecast struct {
	Lost  int
	Names []struct {
		Name, Type string
		Lost       bool
		Unnoticed  int
		Moves      []struct {
			From, To struct{ Records []string }
			Moved    bool
			Clients  []string
		}
	}
}

// measured holds the relevant fields of a drill report.
type measured struct {
	End        string
	Held, Back bool
	Probes     int `json:"probes-not-sent"`
	Names      []struct {
		Name, Verdict string
		Promise       float64  `json:"promise-ms"`
		Gone          *float64 `json:"gone-ms"`
		BackMs        *float64 `json:"back-ms"`
	}
}

// asSubnet queries A records with the given client subnet.
func (r *rehearsal) asSubnet(name, prefix string) (addrs []string) {
	r.t.Helper()
	p := netip.MustParsePrefix(prefix)
	family := uint16(1)
	if p.Addr().Is6() {
		family = 2
	}
	m := new(dns.Msg)
	m.SetQuestion(dns.Fqdn(name), dns.TypeA)
	m.SetEdns0(1232, false)
	m.IsEdns0().Option = append(m.IsEdns0().Option, &dns.EDNS0_SUBNET{
		Code: dns.EDNS0SUBNET, Family: family, SourceNetmask: uint8(p.Bits()), Address: net.IP(p.Masked().Addr().AsSlice()),
	})
	reply, _, err := (&dns.Client{Timeout: patience}).Exchange(m, r.server.Addr())
	if err != nil {
		r.t.Fatal(err)
	}
	for _, rr := range reply.Answer {
		if a, ok := rr.(*dns.A); ok {
			addrs = append(addrs, a.A.String())
		}
	}
	slices.Sort(addrs)
	return addrs
}

// compare queries as the clients in the forecast, and returns how many answers matched it.
func (r *rehearsal) compare(f *forecast, lost bool) (checked int) {
	r.t.Helper()
	const each = 25 // sample size per group of clients
	for _, n := range f.Names {
		for _, m := range n.Moves {
			want := m.From.Records
			if lost {
				want = m.To.Records
			}
			for i := 0; i < len(m.Clients); i += max(1, len(m.Clients)/each) {
				if got := r.asSubnet(n.Name, m.Clients[i]); !slices.Equal(got, want) {
					r.t.Errorf("%s for %s (lost: %t): answered %v, forecast %v", n.Name, m.Clients[i], lost, got, want)
				}
				checked++
			}
		}
	}
	return checked
}

// A drill simulates the loss of a site. The plan predicts the answers, the site's nodes get no
// probes, and everything is restored however the drill ends.
func TestDrill(t *testing.T) {
	t.Parallel()
	r := newRehearsal(t, timing, promise)
	w := r.watch("www", dns.TypeA, london)
	order := r.watch("order", dns.TypeA, newYork)
	solo := r.watch("solo", dns.TypeA, london)
	both := func(x *sighting) bool { return sameAddrs(x.addrs, r.lon) }
	away := func(x *sighting) bool { return sameAddrs(x.addrs, r.nyc) }
	w.until("names London's nodes", time.Now(), both)

	code, out, errs := r.drill("plan", "--lose", "lon", "-o", "json")
	var f forecast
	if err := json.Unmarshal([]byte(out), &f); err != nil || code != 1 || f.Lost != 1 {
		t.Fatalf("drill plan exited with %d and reported %d lost names (%v), want 1 and 1:\n%s%s", code, f.Lost, err, out, errs)
	}
	for _, n := range f.Names {
		if n.Lost != (n.Name == "solo."+origin) || (n.Unnoticed == 1) != (n.Name == "blind."+origin) || n.Name == "far."+origin {
			t.Errorf("drill plan reports %+v; want only solo lost, only blind unnoticed, and far not listed", n)
		}
	}
	if n := r.compare(&f, false); n < 100 {
		t.Errorf("only %d answers were compared", n)
	}
	if code, out, errs = r.drill("run", "--lose", "lon"); code != 1 || !strings.Contains(out, "solo."+origin+" A: no live nodes left; all records are served") || !strings.Contains(errs, "refused (no changes made): 1 name would have no live nodes") {
		t.Errorf("drill run without --force exited with %d, want 1 and a refusal that names solo:\n%s%s", code, out, errs)
	}

	began := time.Now()
	run := r.start("run", "--lose", "lon", "--for", "1h", "--force", "-o", "json")
	w.until("names New York's nodes", began, away)
	order.until("names New York's node", began, func(x *sighting) bool { return sameAddrs(x.addrs, r.nyc[:1]) })
	solo.until("is answered although nothing lives", time.Now(), func(x *sighting) bool { return sameAddrs(x.addrs, r.lon[:1]) })
	w.watchFor(every)
	before := r.requests()
	if code, out, errs = r.drill("run", "--lose", "nyc", "--for", "6s", "--force"); code != 1 || !strings.Contains(errs, "a drill is already running for site lon") {
		t.Errorf("a second drill exited with %d, want 1 because one is already running:\n%s%s", code, out, errs)
	}
	r.compare(&f, true)
	if now := r.requests(); now != before {
		t.Errorf("London's nodes got %d probes while they were lost", now-before)
	}
	w.keeps("the site is still lost", r.nyc...)
	if code, out, errs = r.drill("stop"); code != 0 {
		t.Fatalf("drill stop exited with %d, want 0:\n%s%s", code, out, errs)
	}
	code, out, errs = run.wait()
	ended := time.Now()
	r.judgeReport(code, out, errs, "it was stopped")
	w.until("names London's nodes again", ended, both)
	if r.requests() == before {
		t.Error("London's nodes got no probes after the drill")
	}
	if _, out, _ := r.drill("plan", "--lose", "lon"); !strings.Contains(out, "www."+origin) || !strings.Contains(out, "lon -> nyc") {
		t.Errorf("drill plan does not show that www moves from lon to nyc:\n%s", out)
	}
}

// A drill ends by itself. What holds during a drill is checked by TestDrill, whose drill cannot end too early.
func TestDrillEndsOnSchedule(t *testing.T) {
	t.Parallel()
	r := newRehearsal(t, timing, promise)
	w, order := r.watch("www", dns.TypeA, london), r.watch("order", dns.TypeA, london)
	w.until("names London's nodes", time.Now(), only(r.lon...))
	order.until("names London's node", time.Now(), only(r.lon[0]))
	began := time.Now()
	code, out, errs := r.drill("run", "--lose", "lon", "--for", either("6s", "10s"), "--force", "-o", "json")
	r.judgeReport(code, out, errs, "the drill ended on schedule")
	w.until("names New York's nodes", began, only(r.nyc...))
	w.until("names London's nodes again", time.Now(), only(r.lon...))
}

// judgeReport checks the report of a completed drill.
func (r *rehearsal) judgeReport(code int, out, errs, end string) {
	r.t.Helper()
	var m measured
	if err := json.Unmarshal([]byte(out), &m); err != nil {
		r.t.Fatalf("the drill's report is not valid JSON: %v; exit code %d\n%s%s", err, code, out, errs)
	}
	if m.End != end || !m.Back || m.Probes < 4 || (code == 0) != (m.Held && m.Back) {
		r.t.Errorf("the drill exited with %d and reported\n%s%s\nwant the end %q, recovered nodes, at least 4 probes and a matching exit code", code, out, errs, end)
	}
	for _, n := range m.Names {
		switch n.Name {
		case "solo." + origin, "blind." + origin:
			if n.Verdict != "not-judged" {
				r.t.Errorf("the drill's verdict on %s is %s, want not-judged", n.Name, n.Verdict)
			}
			continue
		}
		if n.Gone == nil || n.BackMs == nil {
			r.t.Errorf("%s did not leave and return: %+v", n.Name, n)
			continue
		}
		r.t.Logf("%s: %s; gone after %.0f ms of %.0f, back %.0f ms after the end", n.Name, n.Verdict, *n.Gone, n.Promise, *n.BackMs)
		if n.Promise != float64(r.promise.Milliseconds()) || measuring && *n.Gone > n.Promise {
			r.t.Errorf("%s was gone after %.0f ms, promised %.0f, want %v", n.Name, *n.Gone, n.Promise, r.promise)
		}
	}
}

// A drill is rolled back even if the command running it is interrupted or killed.
func TestDrillInterrupted(t *testing.T) {
	t.Parallel()
	var r *rehearsal
	for _, how := range []struct {
		name, log string
		end       func(p *rehearsing)
	}{
		{"killed", "the client disconnected", func(p *rehearsing) { _ = p.cmd.Process.Kill() }},
		{"terminated", "it was stopped", func(p *rehearsing) { _ = p.cmd.Process.Signal(syscall.SIGTERM) }},
		{"stopped by another command", "it was stopped", func(*rehearsing) {
			if code, out, errs := r.drill("stop"); code != 0 || out != "drill stopped: probing of lon has resumed\n" {
				t.Errorf("drill stop exited with %d, want 0 and a message that probing has resumed:\n%s%s", code, out, errs)
			}
		}},
	} {
		// No answer has to stay the same here, so a stall may mark a node down. Each case gets a new
		// server: with full damping, a stall would outlast the drill's wait for recovery.
		r = newRehearsal(t, "every=200ms; timeout=150ms; fall=2; rise=1", 650*time.Millisecond)
		w, order := r.watch("www", dns.TypeA, london), r.watch("order", dns.TypeA, london)
		both, away := only(r.lon...), only(r.nyc...)
		w.until("names London's nodes", time.Now(), both)
		order.until("names London's node", time.Now(), only(r.lon[0]))
		began := time.Now()
		p := r.start("run", "--lose", "lon", "--for", "1h", "--force", "-o", "json", "--how", "refused")
		w.until("names New York's nodes", began, away)
		order.until("names New York's node", began, func(x *sighting) bool { return sameAddrs(x.addrs, r.nyc[:1]) })
		ended := time.Now()
		how.end(p)
		w.until(how.name+": names London's nodes again", ended, both)
		code, out, errs := p.wait()
		if how.name == "killed" {
			r.eventually("the log says "+how.log, func() bool { return strings.Contains(r.server.Log(), how.log) })
		} else {
			r.judgeReport(code, out, errs, how.log)
		}
		// The server must also consider the drill finished, so that another can start.
		r.eventually("no drill is running", func() bool {
			code, _, errs := r.drill("stop")
			return code == 1 && strings.Contains(errs, "no drill is running")
		})
		w.stop()
		order.stop()
	}
}
