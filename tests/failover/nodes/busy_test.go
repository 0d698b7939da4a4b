package nodes

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// A node's 503 response counts as a failure even if the name server is too overloaded to read it in
// time.
func TestRefusalToABusyServer(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	bad, good := c.addr(10), c.addr(11)
	var ill atomic.Bool
	c.healthz(good, func(http.ResponseWriter) {})
	c.healthz(bad, func(w http.ResponseWriter) {
		if !ill.Load() {
			return
		}
		// Keep the server from reading the response until well after the probe's timeout.
		_ = syscall.Kill(c.server.Pid(), syscall.SIGSTOP)
		harness.Within(moment, gap, func() bool { return stopped(c.server.Pid()) })
		time.AfterFunc(2*timeout, func() { _ = syscall.Kill(c.server.Pid(), syscall.SIGCONT) })
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	c.zone("www 30 A " + bad.String() + "\nwww 30 A " + good.String() + `
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; every=200ms; timeout=150ms; fall=1; rise=1"
www._steer TXT "v=steer2; check=web"
`)
	c.probes = 2
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	w.until("names both", time.Now(), func(s *sighting) bool { return len(s.addrs) == 2 })
	c.finds("up", bad, good)
	ill.Store(true)
	died := time.Now()
	left := w.until("no longer names the node", died, func(s *sighting) bool { return !s.has(bad) }).asked.Sub(died)
	figure(t, "a node that answers 503 in answers", left, promise)
	ill.Store(false)
}

// stopped reports whether all threads of a process have stopped.
func stopped(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	return !slices.ContainsFunc(threads, func(path string) bool {
		stat, _ := os.ReadFile(path)
		return !strings.Contains(string(stat), ") T ")
	})
}
