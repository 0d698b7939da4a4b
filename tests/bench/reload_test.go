package bench

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness/thirdparty"
)

var nsd = server{"nsd", func(b *testing.B, dir, zones string, port int) *exec.Cmd {
	return prepareCommand(b, thirdparty.NSD{
		Dir:    dir,
		Listen: []string{fmt.Sprint("127.0.0.1:", port)},
		Config: fmt.Sprintf("zone:\n name: example.com\n zonefile: %q\n", filepath.Join(zones, "example.com.zone")),
	})
}}

const (
	reloadRate    = 100_000 // queries per second
	reloadLasting = 6 * time.Second
)

// BenchmarkReload reloads a 1,000,000-record zone on one CPU at 100,000 queries per second. It
// measures lost queries, and latency compared with a run without reloads.
func BenchmarkReload(b *testing.B) {
	for _, s := range []server{geodns, nsd, knot} {
		b.Run(s.name, func(b *testing.B) {
			for b.Loop() {
				s.reload(b)
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

func (s server) reload(b *testing.B) {
	zones, dir, port := b.TempDir(), b.TempDir(), freePort(b)
	path := filepath.Join(zones, "example.com.zone")
	writeLargeZone(b, path)
	cmd := pinned(s.start(b, dir, zones, port))
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	}()
	awaitAnswer(b, cmd, port, "h7.example.com.")
	time.Sleep(time.Second)

	work := load{rate: reloadRate, lasting: reloadLasting, name: anyHost}
	work.run(b, port) // to warm up
	idle := work.run(b, port)

	raiseSerial(b, path)
	took := make(chan time.Duration, 1)
	go func() {
		time.Sleep(500 * time.Millisecond)
		begin := time.Now()
		_ = cmd.Process.Signal(syscall.SIGHUP)
		awaitSerial(port, 2, reloadLasting)
		took <- time.Since(begin)
	}()
	busy := work.run(b, port)

	b.ReportMetric((<-took).Seconds(), "s/reload")
	b.ReportMetric(float64(idle.lost()), "lost-idle")
	b.ReportMetric(float64(busy.lost()), "lost-reload")
	b.ReportMetric(float64(busy.unequal), "wrong")
	b.ReportMetric(float64(idle.at(.999).Microseconds()), "us-p99.9-idle")
	b.ReportMetric(float64(busy.at(.999).Microseconds()), "us-p99.9-reload")
	b.ReportMetric(float64(busy.at(1).Microseconds()), "us-max-reload")
}

// pinned pins the server to one CPU, separate from the load generator, for both reloading and
// answering.
func pinned(cmd *exec.Cmd) *exec.Cmd {
	return exec.Command("taskset", append([]string{"-c", serverCPU}, cmd.Args...)...)
}

// raiseSerial sets the zone's serial to 2 by replacing the file, as editors do.
func raiseSerial(b *testing.B, path string) {
	text, err := os.ReadFile(path)
	if err != nil {
		b.Fatal(err)
	}
	write(b, path+".new", string(bytes.Replace(text, []byte("hostmaster 1 "), []byte("hostmaster 2 "), 1)))
	if err := os.Rename(path+".new", path); err != nil {
		b.Fatal(err)
	}
}

func awaitSerial(port int, serial uint32, most time.Duration) {
	client := &dns.Client{Timeout: 100 * time.Millisecond}
	question := new(dns.Msg).SetQuestion("example.com.", dns.TypeSOA)
	for end := time.Now().Add(most); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		reply, _, err := client.Exchange(question, fmt.Sprintf("127.0.0.1:%d", port))
		if err == nil && len(reply.Answer) == 1 && reply.Answer[0].(*dns.SOA).Serial == serial {
			return
		}
	}
}
