package bench

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
)

// writeHosted writes zones that each have a name steered by location and a failover.
func writeHosted(b *testing.B, n int) (zones string) {
	zones = b.TempDir()
	for i := range n {
		write(b, filepath.Join(zones, fmt.Sprintf("z%d.example.zone", i)), smallZone+`db A 192.0.2.1
db A 192.0.2.2
lon._site TXT "v=site1; net=192.0.2.1/32; at=51.5,-0.1"
nyc._site TXT "v=site1; net=192.0.2.2/32; at=40.7,-74"
www._steer TXT "v=steer1; policy=nearest"
db._steer TXT "v=steer1; policy=failover; order=lon,nyc"
`)
	}
	return zones
}

// BenchmarkScaleScrape measures the first scrape of many steered zones, and the mean of later ones.
func BenchmarkScaleScrape(b *testing.B) {
	for _, n := range []int{1000, 10_000, 50_000} {
		for _, s := range withBaseline("") {
			b.Run(fmt.Sprintf("%d/%s", n, s.name), func(b *testing.B) { s.scrapeHosted(b, n) })
		}
	}
}

func (s server) scrapeHosted(b *testing.B, n int) {
	const scrapes = 50
	at := fmt.Sprintf("127.0.0.1:%d", freePort(b))
	f := server{s.name, func(b *testing.B, dir, zones string, port int) *exec.Cmd {
		cmd := s.start(b, dir, zones, port)
		cmd.Args = append(cmd.Args, "--http", at)
		return cmd
	}}.serveFiles(b, writeHosted(b, n), "www.z7.example.")
	scrape := func() {
		r, err := http.Get("http://" + at + "/metrics")
		if err != nil {
			b.Fatal(err)
		}
		defer r.Body.Close()
		if text, _ := io.ReadAll(r.Body); !strings.Contains(string(text), fmt.Sprintf(`geodns_failovers{step="first"} %d`, n)) {
			b.Fatalf("not all failovers are counted:\n%s", text)
		}
	}
	first := f.cost(scrape)
	cpu := f.cost(func() {
		for b.Loop() {
			for range scrapes {
				scrape()
			}
		}
	})
	reportFileCost(b, cpu/scrapes, b.Elapsed().Seconds()/scrapes)
	b.ReportMetric(first, "first-cpu-s")
}

var cityFile = flag.String("city", "", "a database that BenchmarkScaleGeography uses instead of the built-in data")

// BenchmarkScaleGeography replaces the networks file every second at 20,000 queries per second. It
// reports the medians of five runs with reloads and five without, in turn, and the cost of one
// reload.
func BenchmarkScaleGeography(b *testing.B) {
	networks := filepath.Join(b.TempDir(), "own.csv")
	for _, n := range []int{10, 50_000} {
		for _, s := range withBaseline(fmt.Sprintf("geo: {networks: %q, database: %q}\n", networks, *cityFile)) {
			b.Run(fmt.Sprintf("%d/%s", n, s.name), func(b *testing.B) { s.reloadGeography(b, n, networks) })
		}
	}
}

func (s server) reloadGeography(b *testing.B, n int, networks string) {
	const name, seconds = "www.z7.example.", 4
	site := 0
	move := func() {
		site = 1 - site
		replaceFile(b, networks, "prefix,country,lat,lon\n127.0.0.0/8,"+[]string{"GB,51.5,-0.1\n", "US,40.7,-74\n"}[site])
	}
	move()
	f := s.serveFiles(b, writeHosted(b, n), name)
	moved := func() bool { return f.address(name) == fmt.Sprint("192.0.2.", 1+site) }
	resting := residentKiB(b, f.pid)
	write(b, fmt.Sprintf("/proc/%d/clear_refs", f.pid), "5") // resets the peak
	work := load{rate: 20_000, lasting: seconds * time.Second, name: func() string { return fmt.Sprintf("www.z%d.example.", rand.IntN(n)) }}
	var without, with []time.Duration
	var cpu, wall, lost float64
	for b.Loop() {
		cpu += f.cost(func() {
			begin := time.Now()
			move()
			f.await(moved)
			wall += time.Since(begin).Seconds()
			f.idle()
		})
		for range 5 {
			without = append(without, work.run(b, f.port).at(.999))
			done := make(chan *answered, 1)
			go func() { done <- work.run(b, f.port) }()
			for range seconds {
				move()
				time.Sleep(time.Second)
			}
			a := <-done
			with, lost = append(with, a.at(.999)), lost+float64(a.lost()+a.unequal)
			f.idle()
			f.await(moved)
		}
	}
	b.Logf("p99.9 without reloads %v, with reloads %v", without, with)
	slices.Sort(without)
	slices.Sort(with)
	reportFileCost(b, cpu, wall)
	b.ReportMetric(float64(without[len(without)/2].Microseconds()), "us-p99.9-idle")
	b.ReportMetric(float64(with[len(with)/2].Microseconds()), "us-p99.9-reload")
	b.ReportMetric(lost, "lost-reload")
	b.ReportMetric(float64(resting)/1024, "MiB")
	b.ReportMetric(float64(statusKiB(b, f.pid, "VmHWM:"))/1024, "MiB-peak")
}

// BenchmarkScaleStatus measures startup and "geodns status" with many zones that use with=.
func BenchmarkScaleStatus(b *testing.B) {
	for _, n := range []int{1000, 10_000, 50_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			zones := changeZones(b, n, "check=up")
			time.Sleep(3 * time.Second) // very recent files are read twice
			replicaEach(b, changeServers(1), func(b *testing.B, s server) {
				const calls = 10
				r := startReplica(b, s, zones, freePort(b))
				defer r.stop()
				r.await(n)
				r.restartClock()
				for range calls {
					if _, err := control.NewClient(r.control).Status(b.Context(), false); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(r.cpu.Seconds(), "startup-cpu-s")
				b.ReportMetric((cpuTime(b, r.cmd.Process.Pid)-r.cpu).Seconds()/calls, "status-cpu-s")
				b.ReportMetric(0, "ns/op")
			})
		})
	}
}
