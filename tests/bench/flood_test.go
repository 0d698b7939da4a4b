package bench

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"
)

// The benchmarks in this file attack a server that has one CPU. All addresses, including the
// forged ones, are in 127.0.0.0/8. Run them as root with taskset -c 0.

const attackTime = 4 * time.Second

// attacked is a server under attack.
type attacked struct {
	b  *testing.B
	at netip.AddrPort
}

func attackZone() string {
	var z strings.Builder
	z.WriteString("$ORIGIN example.\n$TTL 300\n@ SOA ns hostmaster 1 3600 600 604800 60\n@ NS ns.test.\nwww A 127.0.0.80\n")
	for i := range 1000 {
		fmt.Fprintf(&z, "mail MX 10 mx%d\nmx%[1]d A 127.0.0.25\nmx%[1]d AAAA ::1\n", i)
	}
	for i := range 13 {
		fmt.Fprintf(&z, "txt TXT %072d\nsub NS ns%[1]d.sub\nns%[1]d.sub A 127.0.0.53\nns%[1]d.sub AAAA ::1\nd%[1]d DNAME d%d\n", i, i+1)
	}
	return z.String()
}

// attack runs f against this build, and against the binary in GEODNS_BENCH_BASELINE if that is set.
func attack(b *testing.B, f func(s attacked)) {
	for _, name := range []string{"baseline", "geodns"} {
		baseline := os.Getenv("GEODNS_BENCH_BASELINE")
		if name == "baseline" && baseline == "" {
			continue
		}
		b.Run(name, func(b *testing.B) {
			dir, at := b.TempDir(), netip.MustParseAddrPort(fmt.Sprint("127.0.0.1:", freePort(b)))
			args := geodns.start(b, dir, dir, int(at.Port())).Args
			config := fmt.Sprintf("listen: [%q]\nzones: .\nstore: \"\"\ncontrol: \"\"\nhttp: \"\"\n", at)
			config += "rrl: {exempt: []}\n"
			if name == "baseline" {
				args[0] = baseline
			}
			write(b, filepath.Join(dir, "geodns.yaml"), config)
			write(b, filepath.Join(dir, "example.zone"), attackZone())
			cmd := exec.CommandContext(b.Context(), "taskset", append([]string{"-c", serverCPU}, args...)...)
			if err := cmd.Start(); err != nil {
				b.Fatal(err)
			}
			b.Cleanup(func() { _ = cmd.Wait() })
			awaitAnswer(b, cmd, int(at.Port()), "www.example.")
			f(attacked{b, at})
			b.ReportMetric(0, "ns/op")
		})
	}
}

func attackQuery(name string, qtype uint16) []byte {
	packet, _ := new(dns.Msg).SetQuestion(name+".example.", qtype).SetEdns0(1232, false).Pack()
	return packet
}

func anySource() [4]byte { return [4]byte{127, byte(64 + rand.IntN(128)), byte(rand.IntN(256)), 1} }

// socket returns a socket that receives the responses for all forged addresses.
func (s attacked) socket() *net.UDPConn {
	c, err := net.ListenUDP("udp4", nil)
	if err != nil {
		s.b.Fatal(err)
	}
	s.b.Cleanup(func() { _ = c.Close() })
	return c
}

// flood sends a query from forged addresses for attackTime, and returns how often it did. It uses
// UDP segmentation, which makes sending much cheaper than answering.
func (s attacked) flood(c *net.UDPConn, query []byte, rate float64, source func() [4]byte) (sent int) {
	return s.floodFor(attackTime, c, query, rate, source)
}

func (s attacked) floodFor(length time.Duration, c *net.UDPConn, query []byte, rate float64, source func() [4]byte) (sent int) {
	const segments = 32
	raw, _ := c.SyscallConn()
	_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_UDP, unix.UDP_SEGMENT, len(query)) })
	batch := bytes.Repeat(query, segments)
	for start := time.Now(); time.Since(start) < length; {
		if float64(sent) > rate*time.Since(start).Seconds() {
			time.Sleep(100 * time.Microsecond)
			continue
		}
		if _, _, err := c.WriteMsgUDPAddrPort(batch, unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: source()}), s.at); err != nil {
			s.b.Error(err)
			break
		}
		sent += segments
	}
	return sent
}

// saturate floods the server and returns the queries sent and answered per second.
func (s attacked) saturate(query []byte, rate float64) (sent, answered float64) {
	c := s.socket()
	_ = c.SetReadBuffer(0) // the kernel drops the responses, and counts them
	n := s.flood(c, query, rate, anySource)
	table, _ := os.ReadFile("/proc/net/udp")
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); f[1] == fmt.Sprintf("00000000:%04X", c.LocalAddr().(*net.UDPAddr).Port) {
			answered, _ = strconv.ParseFloat(f[len(f)-1], 64)
		}
	}
	return float64(n) / attackTime.Seconds(), answered / attackTime.Seconds()
}

func (s attacked) dial(network string, from net.IP) (net.Conn, error) {
	d := net.Dialer{LocalAddr: &net.UDPAddr{IP: from}, Timeout: 2 * time.Second}
	if network == "tcp" {
		d.LocalAddr = &net.TCPAddr{IP: from}
	}
	return d.Dial(network, s.at.String())
}

// ask reports whether a good client gets an answer within two seconds.
func (s attacked) ask(network string, from net.IP) bool {
	deadline := time.Now().Add(2 * time.Second)
	c, err := s.dial(network, from)
	if err != nil {
		return false
	}
	defer c.Close()
	_ = c.SetDeadline(deadline)
	conn := dns.Conn{Conn: c}
	_, _ = conn.Write(attackQuery("www", dns.TypeA))
	r, err := conn.ReadMsg()
	return err == nil && len(r.Answer) == 1
}

// observe reports what a good client experiences in the middle of an attack that begins now.
func (s attacked) observe(label, network string, from net.IP) (report func()) {
	const queries = 300
	var asking sync.WaitGroup
	a := answered{asked: queries, latencies: make([]time.Duration, queries)}
	for i := range queries {
		asking.Go(func() {
			time.Sleep(attackTime/4 + rand.N(attackTime/2))
			from := slices.Clone(from)
			if network == "tcp" {
				from[3] += byte(i % 200) // each is a new client
			}
			if start := time.Now(); s.ask(network, from) {
				a.latencies[i] = time.Since(start)
			}
		})
	}
	return func() {
		asking.Wait()
		a.latencies = slices.DeleteFunc(a.latencies, func(d time.Duration) bool { return d == 0 })
		slices.Sort(a.latencies)
		s.b.ReportMetric(100*float64(len(a.latencies))/queries, label+"-%")
		s.b.ReportMetric(a.at(0.5).Seconds()*1e3, label+"-p50-ms")
		s.b.ReportMetric(a.at(0.99).Seconds()*1e3, label+"-p99-ms")
	}
}

// BenchmarkFloodAmplification reports the DNS octets that a victim receives per octet sent.
func BenchmarkFloodAmplification(b *testing.B) {
	attack(b, func(s attacked) {
		for label, query := range map[string][]byte{
			"txt": attackQuery("txt", dns.TypeTXT), "glue": attackQuery("sub", dns.TypeNS), "dname": attackQuery("x.d0", dns.TypeA),
		} {
			c, octets := s.socket(), 0
			_ = c.SetReadBuffer(4 << 20)
			_ = c.SetReadDeadline(time.Now().Add(attackTime + 100*time.Millisecond))
			var victim sync.WaitGroup
			victim.Go(func() {
				buf := make([]byte, 1500)
				for n, err := c.Read(buf); err == nil; n, err = c.Read(buf) {
					octets += n
				}
			})
			sent := s.flood(c, query, 10_000, func() [4]byte { return [4]byte{127, 9, 9, byte(1 + rand.IntN(250))} })
			victim.Wait()
			s.b.ReportMetric(float64(octets)/float64(sent*len(query)), label+"-factor")
		}
	})
}

// BenchmarkFloodCut reports how soon floods are cut on a server that is busy with innocent queries,
// and how many full responses they get. A label such as 2x gives the rate as a multiple of the limit.
// The client at 0.9x must have no responses truncated.
func BenchmarkFloodCut(b *testing.B) {
	const smallLimit, innocentRate = 2000, 30_000
	const lead, length = time.Second, 1500 * time.Millisecond
	loads := []float64{0.9, 2, 5, 25}
	attack(b, func(s attacked) {
		query := attackQuery("www", dns.TypeA)
		innocent := s.socket()
		s.floodFor(lead, innocent, query, innocentRate, anySource)
		for i, load := range loads {
			c := s.socket()
			_ = c.SetReadBuffer(4 << 20)
			began := time.Now()
			_ = c.SetReadDeadline(began.Add(length))
			var senders sync.WaitGroup
			senders.Go(func() { s.floodFor(length, innocent, query, innocentRate, anySource) })
			senders.Go(func() {
				s.floodFor(length, c, query, load*smallLimit, func() [4]byte { return [4]byte{127, 9, byte(i), 1} })
			})
			full, truncated, cut := receiveFlood(c)
			senders.Wait()
			label := fmt.Sprint(load, "x")
			if load < 1 || truncated == 0 {
				s.b.ReportMetric(float64(truncated), label+"-truncated")
				continue
			}
			s.b.ReportMetric(cut.Sub(began).Seconds()*1e3, label+"-cut-ms")
			s.b.ReportMetric(float64(full), label+"-full")
		}
	})
}

// receiveFlood counts responses until the deadline of c. cut is when the first truncated one arrived.
func receiveFlood(c *net.UDPConn) (full, truncated int, cut time.Time) {
	const flagTC = 1 << 1 // in the third octet
	buf := make([]byte, 1500)
	for {
		if _, err := c.Read(buf); err != nil {
			return full, truncated, cut
		}
		if buf[2]&flagTC == 0 {
			full++
			continue
		}
		if truncated == 0 {
			cut = time.Now()
		}
		truncated++
	}
}

// BenchmarkFloodLargeSet compares the cost of a truncated response with that of a plain answer.
func BenchmarkFloodLargeSet(b *testing.B) {
	attack(b, func(s attacked) {
		_, plain := s.saturate(attackQuery("www", dns.TypeA), 1e6)
		_, large := s.saturate(attackQuery("mail", dns.TypeMX), 1e6)
		s.b.ReportMetric(1e6/plain, "plain-us")
		s.b.ReportMetric(1e6/large, "large-us")
	})
}

// BenchmarkFloodUDP sends a multiple of what the server can answer.
func BenchmarkFloodUDP(b *testing.B) {
	for _, times := range []float64{2, 5} {
		b.Run(fmt.Sprint(times, "x"), func(b *testing.B) {
			attack(b, func(s attacked) {
				query, known := attackQuery("www", dns.TypeA), net.IP{127, 1, 1, 1}
				_, capacity := s.saturate(query, 1e6)
				s.ask("tcp", known)
				defer s.observe("verified", "udp", known)()
				defer s.observe("other", "udp", net.IP{127, 1, 2, 1})()
				defer s.observe("tcp", "tcp", net.IP{127, 1, 3, 1})()
				sent, answered := s.saturate(query, times*capacity)
				s.b.ReportMetric(sent/capacity, "x-capacity")
				s.b.ReportMetric(answered, "answers/s")
			})
		})
	}
}

// BenchmarkFloodTCP keeps many connections busy with queries for a large RRset.
func BenchmarkFloodTCP(b *testing.B) {
	query := attackQuery("mail", dns.TypeMX)
	batch := bytes.Repeat(append([]byte{0, byte(len(query))}, query...), 1000)
	for _, connections := range []int{0, 60, 1054} {
		b.Run(strconv.Itoa(connections), func(b *testing.B) {
			attack(b, func(s attacked) {
				begin := make(chan struct{})
				for i := range connections {
					c, err := s.dial("tcp", net.IP{127, 2, 0, byte(1 + i/62)})
					if err != nil {
						continue // over the server's limit
					}
					defer c.Close()
					go func() {
						<-begin
						_, _ = c.Write(batch)
						_, _ = io.Copy(io.Discard, c)
					}()
				}
				close(begin)
				defer s.observe("udp", "udp", net.IP{127, 1, 2, 1})()
				defer s.observe("tcp", "tcp", net.IP{127, 1, 3, 1})()
			})
		})
	}
}
