//go:build packages

package packages

import (
	"os"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"geodns/tests/harness"
)

// losesNothing calls f under a steady load, and requires an answer to every query.
func (m *machine) losesNothing(perSecond int, f func()) harness.SteadyResult {
	m.t.Helper()
	runtime.LockOSThread() // after a failure, the thread ends with the test
	home, err := os.Open("/proc/thread-self/ns/net")
	m.must(err)
	defer home.Close()
	there, err := os.Open("/proc/" + m.pid + "/ns/net")
	m.must(err)
	defer there.Close()
	m.must(unix.Setns(int(there.Fd()), unix.CLONE_NEWNET))
	stop := harness.Steady(m.t, "127.0.0.1:53", "www.example.org.", perSecond)
	m.must(unix.Setns(int(home.Fd()), unix.CLONE_NEWNET))
	runtime.UnlockOSThread()

	f()
	r := stop()
	if r.Sent == 0 || r.Lost > 0 {
		m.t.Errorf("lost %d of %d queries; the longest wait was %v", r.Lost, r.Sent, r.Longest)
	}
	return r
}

func BenchmarkRestart(b *testing.B) {
	m := serving(b)
	r := m.losesNothing(10_000, func() {
		tick := time.Tick(3 * time.Second)
		for b.Loop() {
			m.run("systemctl restart geodns")
			<-tick
		}
	})
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(r.Sent), "queries")
	b.ReportMetric(float64(r.Lost), "lost")
	b.ReportMetric(r.Longest.Seconds()*1000, "ms-longest-wait")
}
