package bench

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/thirdparty"
)

const (
	replicaSecret   = "MDEyMzQ1Njc4OWFiY2RlZg=="
	replicaKey      = "keys: [{name: k., algorithm: hmac-sha256, secret: \"" + replicaSecret + "\"}]\n"
	replicaStore    = "store: geodns.db\n" + replicaKey
	replicaKnotKey  = "key:\n - id: k\n   algorithm: hmac-sha256\n   secret: " + replicaSecret + "\n"
	replicaProducer = replicaKey + "transfer: {allow: [\"key:k.\"]}\ncatalog: {produce: catalog.test}\n"
	replicaConsumer = replicaStore + "catalog: {consume: [{zone: catalog.test, primaries: [\"127.0.0.1:%d\"], key: k.}]}\n"
	// replicaLimit bounds the wait for all zones. replicaWindow is how long steady states are measured.
	replicaLimit, replicaWindow = 150 * time.Second, 10 * time.Second
)

// BenchmarkScaleUpdateGrants measures startup and one update to each of 100 zones, when all zones
// accept updates.
func BenchmarkScaleUpdateGrants(b *testing.B) {
	replicaSizes(b, smallZone, []int{1000, 10_000}, func(b *testing.B, zones string, n int) {
		conf := replicaKnotKey + "acl:\n - id: k\n   key: k\n   action: update\ntemplate:\n - id: default\n   storage: ZONES\n   zonefile-sync: -1\n   acl: k\nzone:\n"
		replicaEach(b, []server{allowing(replicaStore + `zone: {"*": {updates: [{key: k.}]}}`), replicaKnot(conf, n)}, func(b *testing.B, s server) {
			r := startReplica(b, s, zones, freePort(b))
			r.await(n)
			for i := range 100 {
				r.update(i*n/100, i)
			}
			r.report()
		})
	})
}

// BenchmarkScaleSilentNotify measures a primary after startup whose only secondary never responds.
func BenchmarkScaleSilentNotify(b *testing.B) {
	replicaSizes(b, smallZone, []int{1000, 10_000, 120_000}, func(b *testing.B, zones string, n int) {
		silent, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			b.Fatal(err)
		}
		defer silent.Close()
		var packets atomic.Int64
		go func() {
			for buf := make([]byte, 512); ; packets.Add(1) {
				if _, err := silent.Read(buf); err != nil {
					return
				}
			}
		}()
		servers := withBaseline(replicaKey + fmt.Sprintf("transfer: {notify: [{to: %q, key: k.}]}\n", silent.LocalAddr()))
		replicaEach(b, append(servers, server{"no-target", allowing("").start}), func(b *testing.B, s server) {
			r := startReplica(b, s, zones, freePort(b))
			r.await(n)
			r.restartClock()
			packets.Store(0)
			time.Sleep(replicaWindow)
			b.ReportMetric(float64(packets.Load()), "packets")
			r.report()
		})
	})
}

// BenchmarkScaleFailoverPolls measures an idle secondary whose zones all have a shared failover.
func BenchmarkScaleFailoverPolls(b *testing.B) {
	const failover = "www._steer TXT \"v=steer1; policy=failover; order=192.0.2.1,192.0.2.2; failback=manual\"\n"
	replicaSizes(b, smallZone+failover, []int{100, 5000, 50_000}, func(b *testing.B, zones string, n int) {
		primary := startReplica(b, allowing(replicaProducer), zones, freePort(b))
		primary.await(n)
		replicaEach(b, withBaseline(fmt.Sprintf(replicaConsumer, primary.port)), func(b *testing.B, s server) {
			r := startReplica(b, s, b.TempDir(), freePort(b))
			b.ReportMetric(float64(r.await(n)), "zones")
			b.ReportMetric(time.Since(r.begin).Seconds(), "transfer-s")
			r.restartClock()
			time.Sleep(replicaWindow)
			r.report()
		})
	})
}

// BenchmarkScalePeerLag compares the greatest lag in "status --peers" with the greatest lag seen by
// querying the secondary, under up to 500 updates per second.
func BenchmarkScalePeerLag(b *testing.B) {
	replicaSizes(b, smallZone, []int{1, 100}, func(b *testing.B, zones string, n int) {
		port := freePort(b)
		conf := replicaStore + fmt.Sprintf("transfer: {allow: [\"key:k.\"], notify: [\"127.0.0.1:%d\"]}\ncatalog: {produce: catalog.test}\nzone:\n", port)
		for i := range n {
			conf += "  " + replicaZone(i) + ": {updates: [{key: k.}]}\n"
		}
		replicaEach(b, withBaseline(conf), func(b *testing.B, s server) {
			primary := startReplica(b, s, zones, freePort(b))
			primary.await(n)
			secondary := startReplica(b, allowing(fmt.Sprintf(replicaConsumer, primary.port)), b.TempDir(), port)
			defer secondary.stop()
			secondary.await(n)
			primary.restartClock()
			var made []time.Time // when the first zone got serial 2, 3, ...
			var shown, seen float64
			for i, tick := 0, time.Tick(2*time.Millisecond); time.Since(primary.begin) < replicaWindow; i++ {
				if primary.update(i%n, i); i%n == 0 {
					made = append(made, time.Now())
				}
				if <-tick; i%37 != 0 {
					continue
				}
				if serial := secondary.serial(0); serial > 0 && serial <= len(made) {
					seen = max(seen, time.Since(made[serial-1]).Seconds())
				}
				peers, err := control.NewClient(primary.control).Peers(b.Context(), false)
				if err != nil {
					b.Fatal(err)
				}
				shown = max(shown, peers.Peers[0].LagSeconds)
			}
			b.ReportMetric(shown, "shown-lag-s")
			b.ReportMetric(seen, "seen-lag-s")
			primary.report()
		})
	})
}

func replicaZone(i int) string { return fmt.Sprintf("z%d.example.", i) }

// freePort avoids ephemeral ports, which earlier transfers and probes leave in TIME_WAIT.
func freePort(b *testing.B) int { return int(harness.FreePort(b).Port()) }

// replicaSizes runs a sub-benchmark for each number of zones.
func replicaSizes(b *testing.B, text string, sizes []int, f func(b *testing.B, zones string, n int)) {
	for _, n := range sizes {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			zones := b.TempDir()
			for i := range n {
				write(b, filepath.Join(zones, replicaZone(i)+"zone"), text)
			}
			time.Sleep(3 * time.Second) // very recent files are read twice
			f(b, zones, n)
		})
	}
}

// replicaEach runs a sub-benchmark for each server.
func replicaEach(b *testing.B, servers []server, f func(*testing.B, server)) {
	for _, s := range servers {
		b.Run(s.name, func(b *testing.B) {
			for b.Loop() {
				f(b, s)
			}
		})
	}
}

// replicaKnot returns Knot with conf, followed by a list of n zones.
func replicaKnot(conf string, n int) server {
	return server{"knot", func(b *testing.B, dir, zones string, port int) *exec.Cmd {
		text := []byte(strings.ReplaceAll(conf, "ZONES", zones))
		for i := range n {
			text = fmt.Appendf(text, " - domain: %s\n", replicaZone(i))
		}
		return prepareCommand(b, thirdparty.Knot{Dir: dir, Listen: []string{fmt.Sprint("127.0.0.1:", port)}, LogLevel: "critical", Config: string(text)})
	}}
}

// replica is a running primary or secondary.
type replica struct {
	b       *testing.B
	cmd     *exec.Cmd
	port    int
	control string
	conn    *dns.Conn
	// begin and cpu are the clock and the CPU time at the start of the measurement.
	begin time.Time
	cpu   time.Duration
}

func startReplica(b *testing.B, s server, zones string, port int) *replica {
	dir := b.TempDir()
	r := &replica{b: b, cmd: s.start(b, dir, zones, port), port: port, control: filepath.Join(dir, "control")}
	if text, err := os.ReadFile(filepath.Join(dir, "geodns.yaml")); err == nil {
		write(b, filepath.Join(dir, "geodns.yaml"), strings.Replace(string(text), `control: ""`, "control: control", 1))
	}
	conn, err := dns.Dial("udp", fmt.Sprint("127.0.0.1:", port))
	r.conn, r.begin = conn, time.Now()
	if err := cmp.Or(err, r.cmd.Start()); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(r.stop)
	return r
}

func (r *replica) stop() {
	_ = r.cmd.Process.Kill()
	_ = r.cmd.Wait()
	_ = r.conn.Close()
}

// serial returns the serial of a zone, or 0 if it is not served.
func (r *replica) serial(zone int) int {
	reply, _, err := (&dns.Client{Timeout: 100 * time.Millisecond}).ExchangeWithConn(new(dns.Msg).SetQuestion(replicaZone(zone), dns.TypeSOA), r.conn)
	if err != nil || len(reply.Answer) == 0 {
		return 0
	}
	return int(reply.Answer[0].(*dns.SOA).Serial)
}

// await waits until n zones are served, judging by 1,000 of them. It returns fewer on timeout.
func (r *replica) await(n int) (served int) { return r.awaitWithin(n, replicaLimit) }

func (r *replica) awaitWithin(n int, limit time.Duration) (served int) {
	for served < n && time.Since(r.begin) < limit {
		if next := served + max(1, n/1000); r.serial(next-1) > 0 {
			served = next
		} else {
			time.Sleep(10 * time.Millisecond)
		}
	}
	return served
}

// update adds a numbered host to a zone.
func (r *replica) update(zone, host int) {
	m := new(dns.Msg).SetUpdate(replicaZone(zone))
	rr, _ := dns.NewRR(fmt.Sprintf("h%d.%s 60 A 192.0.2.7", host, replicaZone(zone)))
	m.Insert([]dns.RR{rr})
	m.SetTsig("k.", dns.HmacSHA256, 300, time.Now().Unix())
	client := &dns.Client{Timeout: startLimit, TsigSecret: map[string]string{"k.": replicaSecret}}
	if reply, _, err := client.Exchange(m, r.conn.RemoteAddr().String()); err != nil || reply.Rcode != dns.RcodeSuccess {
		r.b.Fatalf("the update got %v, %v; want NOERROR", reply, err)
	}
}

// restartClock lets the work from startup end, and begins a new measurement.
func (r *replica) restartClock() {
	time.Sleep(4 * time.Second)
	r.begin, r.cpu = time.Now(), cpuTime(r.b, r.cmd.Process.Pid)
}

// report ends the measurement and stops the server.
func (r *replica) report() {
	r.b.ReportMetric(time.Since(r.begin).Seconds(), "wall-s")
	r.b.ReportMetric((cpuTime(r.b, r.cmd.Process.Pid) - r.cpu).Seconds(), "cpu-s")
	r.b.ReportMetric(float64(residentKiB(r.b, r.cmd.Process.Pid))/1024, "MiB")
	r.b.ReportMetric(0, "ns/op")
	r.stop()
}

// BenchmarkScaleAddMember adds zone files one at a time, and waits until a secondary serves each.
func BenchmarkScaleAddMember(b *testing.B) {
	replicaSizes(b, smallZone, []int{1000, 10_000, 120_000}, func(b *testing.B, zones string, n int) {
		const added = 10
		port := freePort(b)
		conf := "store: geodns.db\n" + strings.Replace(replicaProducer, "transfer: {", fmt.Sprintf(`transfer: {notify: ["127.0.0.1:%d"], `, port), 1)
		primary := startReplica(b, allowing(conf), zones, freePort(b))
		primary.await(n)
		secondary := startReplica(b, allowing(fmt.Sprintf(replicaConsumer, primary.port)), b.TempDir(), port)
		secondary.await(n)
		secondary.restartClock()
		primary.cpu = cpuTime(b, primary.cmd.Process.Pid)
		for i := n; i < n+added; i++ {
			replaceFile(b, filepath.Join(zones, replicaZone(i)+"zone"), smallZone)
			fileServer{b: b}.await(func() bool { return secondary.serial(i) > 0 })
		}
		for unit, r := range map[string]*replica{"primary-cpu-s": primary, "secondary-cpu-s": secondary} {
			b.ReportMetric((cpuTime(b, r.cmd.Process.Pid)-r.cpu).Seconds()/added, unit)
		}
		b.ReportMetric(0, "ns/op")
	})
}
