package bench

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
)

const (
	changeSecret = "MDEyMzQ1Njc4OWFiY2RlZg=="
	changeHead   = "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\nns1 A 192.0.2.53\n"
	changeFor    = 10 * time.Second // the period of the server's background work
)

// changeSites declares two sites and a check that always passes.
func changeSites(b *testing.B) string {
	return fmt.Sprintf(`lon._site TXT "v=site1; net=127.1.0.0/16; at=51,0"
nyc._site TXT "v=site1; net=127.2.0.0/16; at=40,-74"
up._check TXT "v=check1; type=tcp; port=%d; every=10m"
`, muteNode(b))
}

// changeFailover returns a failover between two of 2,000 nodes.
func changeFailover(name string, i int, tags string) string {
	return fmt.Sprintf("%s A 127.1.%d.%d\n A 127.2.%[2]d.%[3]d\n%[1]s._steer TXT \"v=steer1; policy=failover; order=lon,nyc; %[4]s\"\n", name, i%1000/250, 1+i%250, tags)
}

// changeZones writes n zones. If tags is set, each has a failover that uses with=.
func changeZones(b *testing.B, n int, tags string) (zones string) {
	zones = b.TempDir()
	write(b, filepath.Join(zones, "sites.example.zone"), changeHead+changeSites(b))
	for i := range n {
		text := changeHead
		if tags != "" {
			text += changeFailover("www", i, "with=sites.example.; "+tags)
		}
		write(b, filepath.Join(zones, fmt.Sprintf("z%d.example.zone", i)), text)
	}
	return zones
}

// changeServers returns geodns and the baseline, if any. The first n zones accept updates.
func changeServers(n int) []server {
	config := "store: geodns.db\nprobe-allow: [127.0.0.0/8]\ntransfer: {allow: [127.0.0.1]}\nkeys: [{name: farm., algorithm: hmac-sha256, secret: \"" + changeSecret + "\"}]\nzone:\n"
	for i := range n {
		config += fmt.Sprintf(" z%d.example: {updates: [{key: farm., steering: true}]}\n", i)
	}
	return withBaseline(config)
}

var changeKnot = server{"knot", func(b *testing.B, dir, zones string, port int) *exec.Cmd {
	cmd, path := knot.start(b, dir, zones, port), filepath.Join(dir, "knot.conf")
	text, err := os.ReadFile(path)
	if err != nil {
		b.Fatal(err)
	}
	write(b, path, "key:\n - id: farm.\n   algorithm: hmac-sha256\n   secret: "+changeSecret+"\nacl:\n - id: farm\n   key: farm.\n   action: update\n"+
		strings.Replace(string(text), "journal-content: none", "acl: farm", 1))
	return cmd
}}

// changeTarget is a running server.
type changeTarget struct {
	*testing.B
	pid int
	at  string
}

// changeServe starts a server and waits until it has finished its startup work.
func (s server) changeServe(b *testing.B, zones string) changeTarget {
	port := freePort(b)
	cmd := s.start(b, b.TempDir(), zones, port)
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	x := changeTarget{b, cmd.Process.Pid, fmt.Sprintf("127.0.0.1:%d", port)}
	x.await("ns1.z0.example.", "192.0.2.53")
	for end, last := time.Now().Add(3*startLimit), -time.Hour; cpuTime(b, x.pid)-last > 20*time.Millisecond; time.Sleep(time.Second) {
		if last = cpuTime(b, x.pid); time.Now().After(end) {
			b.Log("the server is still busy; its background work is included")
			break
		}
	}
	return x
}

func (x changeTarget) await(name, address string) {
	for end := time.Now().Add(2 * startLimit); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if r, err := dns.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), x.at); err == nil && len(r.Answer) > 0 && dns.Field(r.Answer[0], 1) == address {
			return
		}
	}
	x.Fatalf("%s is not answered with %s", name, address)
}

func (x changeTarget) update(zone int, owner, address string, add bool) {
	m := new(dns.Msg).SetUpdate(fmt.Sprintf("z%d.example.", zone))
	list := []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: owner + "." + m.Question[0].Name, Rrtype: dns.TypeA, Ttl: 60}, A: net.ParseIP(address)}}
	if add {
		m.Insert(list)
	} else {
		m.Remove(list)
	}
	m.SetTsig("farm.", dns.HmacSHA256, 300, time.Now().Unix())
	client := &dns.Client{Timeout: startLimit, TsigSecret: map[string]string{"farm.": changeSecret}}
	if reply, _, err := client.Exchange(m, x.at); err != nil || reply.Rcode != dns.RcodeSuccess {
		x.Errorf("the update got %v, %v; want NOERROR", reply, err)
	}
}

// measure spreads changes evenly over changeFor, and omits those that the server is too slow for.
// The CPU time includes the server's background work. It runs once, whatever b.N is.
func (x changeTarget) measure(clients, changes int, change func(i int)) {
	var next, done, wall atomic.Int64
	var wait sync.WaitGroup
	before, begin := cpuTime(x.B, x.pid), time.Now()
	for range clients {
		wait.Go(func() {
			for i := int(next.Add(1) - 1); i < changes && time.Since(begin) < changeFor && !x.Failed(); i = int(next.Add(1) - 1) {
				time.Sleep(time.Until(begin.Add(changeFor * time.Duration(i) / time.Duration(changes))))
				start := time.Now()
				change(i)
				wall.Add(int64(time.Since(start)))
				done.Add(1)
			}
		})
	}
	wait.Wait()
	time.Sleep(time.Until(begin.Add(changeFor)))
	n := float64(done.Load())
	x.ReportMetric((cpuTime(x.B, x.pid)-before).Seconds()/n, "cpu-s/change")
	x.ReportMetric(time.Duration(wall.Load()).Seconds()/n, "wall-s/change")
	x.ReportMetric(n/time.Since(begin).Seconds(), "changes/s")
	x.ReportMetric(0, "ns/op")
}

// BenchmarkScaleUpdateRate sends 1,000 updates a second to 1,000 of many zones.
func BenchmarkScaleUpdateRate(b *testing.B) {
	for _, n := range []int{1000, 10_000, 120_000} {
		for _, kind := range [][2]string{{"plain", ""}, {"with", "check=up"}} {
			b.Run(fmt.Sprintf("%d/%s", n, kind[0]), func(b *testing.B) {
				zones, servers := changeZones(b, n, kind[1]), changeServers(1000)
				if kind[1] == "" {
					servers = []server{servers[0], changeKnot}
				}
				for _, s := range servers {
					b.Run(s.name, func(b *testing.B) {
						x := s.changeServe(b, zones)
						x.measure(64, 10_000, func(i int) { x.update(i%1000, fmt.Sprint("h", i), "192.0.2.1", true) })
					})
				}
			})
		}
	}
}

// BenchmarkScaleSteeredUpdate adds and removes addresses, one at a time, in a zone with many
// failovers. Each address of a steered name is a new probe target.
func BenchmarkScaleSteeredUpdate(b *testing.B) {
	for _, n := range []int{1000, 10_000, 50_000} {
		for _, s := range changeServers(1) {
			b.Run(fmt.Sprintf("%d/%s", n, s.name), func(b *testing.B) {
				zones, text := b.TempDir(), []byte(changeHead+changeSites(b))
				for i := range n {
					text = append(text, changeFailover(fmt.Sprint("steered", i), i, "check=up")...)
				}
				write(b, filepath.Join(zones, "z0.example.zone"), string(text))
				x := s.changeServe(b, zones)
				x.update(0, "first", "192.0.2.1", true) // also stores the file as the baseline for merges
				for _, kind := range []string{"plain", "steered"} {
					b.Run(kind, func(b *testing.B) {
						x.B = b
						x.measure(1, 10_000, func(i int) {
							x.update(0, fmt.Sprint(kind, i/2*7%n), fmt.Sprintf("127.1.%d.%d", 10+i/500%200, 1+i/2%250), i%2 == 0)
						})
					})
				}
			})
		}
	}
}

// BenchmarkScaleVerdict kills one node at a time, each used by one failover, beside many zones whose
// failovers stay where they are. Held connections report each failure at once.
func BenchmarkScaleVerdict(b *testing.B) {
	for _, n := range []int{1000, 10_000, 50_000} {
		for _, failback := range []string{"auto", "manual"} {
			for _, s := range changeServers(1) {
				b.Run(fmt.Sprintf("%d/%s/%s", n, failback, s.name), func(b *testing.B) { s.changeVerdicts(b, n, "; failback="+failback) })
			}
		}
	}
}

func (s server) changeVerdicts(b *testing.B, n int, tags string) {
	const kills = 50
	zones := changeZones(b, n, "check=up"+tags)
	var kill []func()
	for i := range kills {
		first, err := net.Listen("tcp", "127.1.0.1:0") // closing it resets the connections that it has not accepted
		if err != nil {
			b.Fatal(err)
		}
		defer first.Close()
		port := first.Addr().(*net.TCPAddr).Port
		second, err := net.Listen("tcp", fmt.Sprint("127.2.0.1:", port))
		if err != nil {
			b.Fatal(err)
		}
		defer second.Close()
		kill = append(kill, func() { _ = first.Close() })
		write(b, filepath.Join(zones, fmt.Sprintf("z%d.example.zone", i)), changeHead+changeFailover("www", 0, "with=sites.example.; check=own"+tags)+
			fmt.Sprintf("own._check TXT \"v=check1; type=tcp; port=%d; every=1m; fall=1; hold=yes\"\n", port))
	}
	x := s.changeServe(b, zones)
	x.measure(1, kills, func(i int) {
		kill[i]()
		x.await(fmt.Sprintf("www.z%d.example.", i), "127.2.0.1")
	})
}
