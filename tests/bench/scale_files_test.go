package bench

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// withBaseline returns geodns with extra configuration, and likewise GEODNS_BENCH_BASELINE if set.
func withBaseline(config string) []server {
	own, old := allowing(config), os.Getenv("GEODNS_BENCH_BASELINE")
	if old == "" {
		return []server{own}
	}
	return []server{own, {"baseline", func(b *testing.B, dir, zones string, port int) *exec.Cmd {
		return exec.Command(old, own.start(b, dir, zones, port).Args[1:]...)
	}}}
}

// fileServer is a server that runs until the end of a benchmark.
type fileServer struct {
	b         *testing.B
	pid, port int
}

// serveFiles starts a server, and waits until it answers for a name and is idle.
func (s server) serveFiles(b *testing.B, zones, name string) fileServer {
	port := freePort(b)
	cmd := s.start(b, b.TempDir(), zones, port)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	})
	f := fileServer{b, cmd.Process.Pid, port}
	f.await(func() bool { return f.address(name) != "" })
	f.idle()
	return f
}

// address returns a name's first address, or "".
func (f fileServer) address(name string) string {
	reply, err := dns.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), fmt.Sprintf("127.0.0.1:%d", f.port))
	if err != nil || len(reply.Answer) == 0 {
		return ""
	}
	return dns.Field(reply.Answer[0], 1)
}

func (f fileServer) await(done func() bool) {
	for end := time.Now().Add(2 * startLimit); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			f.b.Fatal("timed out")
		}
	}
}

// cpu returns the CPU seconds used by each process of the server. NSD has several, and replaces
// them on reload.
func (f fileServer) cpu() map[string]float64 {
	used := map[string]float64{}
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range paths {
		data, _ := os.ReadFile(path)
		_, rest, _ := strings.Cut(string(data), ") ")
		if fields := strings.Fields(rest); len(fields) > 12 && fields[2] == strconv.Itoa(f.pid) {
			for _, text := range fields[11:13] { // utime and stime
				ticks, _ := strconv.ParseFloat(text, 64)
				used[path] += ticks / 100
			}
		}
	}
	return used
}

// cost returns the CPU seconds that the server uses during a call.
func (f fileServer) cost(call func()) (seconds float64) {
	before := f.cpu()
	call()
	for process, used := range f.cpu() {
		seconds += used - before[process]
	}
	return seconds
}

// idle waits for the end of background work.
func (f fileServer) idle() {
	f.await(func() bool { return f.cost(func() { time.Sleep(time.Second) }) < 0.025 })
}

// BenchmarkScaleFileEdit changes one address in a large file and sends SIGHUP. geodns also writes
// the change to its journal, and has to raise the serial itself, which is its slower case.
func BenchmarkScaleFileEdit(b *testing.B) {
	for _, records := range []int{100_000, 1_000_000, 5_000_000} {
		for _, s := range append(withBaseline("store: geodns.db\n"), knot, nsd) {
			b.Run(fmt.Sprintf("%d/%s", records, s.name), func(b *testing.B) { s.editFile(b, records) })
		}
	}
}

func (s server) editFile(b *testing.B, records int) {
	zones := b.TempDir()
	path := filepath.Join(zones, "example.com.zone")
	writeHosts(b, path, records)
	text, err := os.ReadFile(path)
	if err != nil {
		b.Fatal(err)
	}
	f := s.serveFiles(b, zones, "h7.example.com.")
	var cpu, wall float64
	for i := 2; b.Loop(); i++ {
		address := siteAddress(200, i)
		edited := bytes.Replace(text, []byte("10.0.0.7"), []byte(address), 1)
		if s.name == knot.name || s.name == nsd.name {
			edited = bytes.Replace(edited, []byte("hostmaster 1"), fmt.Append(nil, "hostmaster ", i), 1)
		}
		cpu += f.cost(func() {
			replaceFile(b, path, string(edited))
			begin := time.Now()
			_ = syscall.Kill(f.pid, syscall.SIGHUP)
			f.await(func() bool { return f.address("h7.example.com.") == address })
			wall += time.Since(begin).Seconds()
			f.idle()
		})
	}
	reportFileCost(b, cpu, wall)
}

func replaceFile(b *testing.B, path, text string) {
	write(b, path+".new", text)
	if err := os.Rename(path+".new", path); err != nil {
		b.Fatal(err)
	}
}

func reportFileCost(b *testing.B, cpu, wall float64) {
	b.ReportMetric(cpu/float64(b.N), "cpu-s")
	b.ReportMetric(wall/float64(b.N), "wall-s")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkScaleCheckout checks out a commit that changes every zone file. It measures the time
// from the end of git to the last new answer, and for how long both commits were being served.
func BenchmarkScaleCheckout(b *testing.B) {
	for _, files := range []int{1000, 20_000} {
		for _, s := range withBaseline("store: geodns.db\n") {
			b.Run(fmt.Sprintf("%d/%s", files, s.name), func(b *testing.B) { s.checkOut(b, files) })
		}
	}
}

func (s server) checkOut(b *testing.B, files int) {
	zones := b.TempDir()
	git := func(args ...string) {
		options := []string{"-C", zones, "-c", "user.name=bench", "-c", "user.email=bench@example.com", "-c", "gc.auto=0"}
		if out, err := exec.Command("git", slices.Concat(options, args)...).CombinedOutput(); err != nil {
			b.Errorf("git failed: %v\n%s", err, out)
		}
	}
	git("init")
	addresses := []string{"192.0.2.100", "192.0.2.101"}
	for _, address := range addresses {
		for i := range files {
			write(b, filepath.Join(zones, fmt.Sprintf("z%06d.example.zone", i)), smallZone+"v A "+address+"\n")
		}
		git("add", ".")
		git("commit", "-qm", address)
		git("tag", address)
	}
	first, last := "v.z000000.example.", fmt.Sprintf("v.z%06d.example.", files-1)
	f := s.serveFiles(b, zones, first)
	var cpu, wall, mixed float64
	for i := 0; b.Loop(); i++ {
		cpu += f.cost(func() {
			want, ended := addresses[i%2], make(chan time.Time, 1)
			go func() {
				git("checkout", "-q", want)
				ended <- time.Now()
			}()
			f.await(func() bool { return f.address(first) == want })
			if begin := time.Now(); f.address(last) != want {
				f.await(func() bool { return f.address(last) == want })
				mixed += time.Since(begin).Seconds()
			}
			wall += time.Since(<-ended).Seconds()
			f.idle()
		})
	}
	reportFileCost(b, cpu, wall)
	b.ReportMetric(mixed/float64(b.N), "mixed-s")
}
