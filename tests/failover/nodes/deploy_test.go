package nodes

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// visitor sends each request to the address that a resolver gives it.
type visitor struct {
	// Mutex is held during a request, because a deploy lets those in flight finish.
	sync.Mutex
	served map[string]int // by address
	failed []error
}

func (v *visitor) visit(resolver string, port int) {
	v.Lock()
	defer v.Unlock()
	begin := time.Now()
	r, _, err := (&dns.Client{Timeout: patience}).Exchange(new(dns.Msg).SetQuestion("www."+origin, dns.TypeA), resolver)
	if err != nil || len(r.Answer) == 0 {
		v.failed = append(v.failed, fmt.Errorf("no address: %v, %v", err, r))
		return
	}
	stalled, addr := time.Since(begin) > moment/2, dns.Field(r.Answer[0], 1)
	web := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	res, err := web.Get(fmt.Sprintf("http://%s:%d/healthz", addr, port))
	if err != nil {
		v.failed = append(v.failed, err)
		return
	}
	_ = res.Body.Close()
	v.served[addr]++
	if stalled {
		time.Sleep(2 * moment) // a stalled resolver starts the TTL late, which no server can know
	}
}

// A job with a token replaces six nodes, one after the other. No check could save a request, because the
// policy has none.
func TestRollingDeploy(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	nodes, zone := c.webs(1, 2, 3, 4, 5, 6), "ns1 A 127.0.0.1\nwww._steer TXT \"v=steer2; check=none; policy=all\"\n"
	for i := range nodes {
		zone += fmt.Sprintf("www 1 A ADDR.%d\nweb%[1]d._node TXT \"v=node2; addr=ADDR.%[1]d\"\n", i+1)
	}
	api, at := harness.FreePort(t), harness.FreePort(t)
	c.control, c.store = filepath.Join(c.dir, "control.sock"), "geodns.db"
	c.config = fmt.Sprintf("api: {listen: [%q], tokens: {deploy: {sha256: %x, drain: [web1, web2, web3, web4, web5, web6], drain-for: 1h}}}\n",
		api, sha256.Sum256([]byte("secret")))
	c.zone(zone)
	c.serve()
	c.startUnbound(at, fmt.Sprintf("infra-cache-min-rtt: 5000\nstub-zone:\n name: %s\n stub-addr: %s\n", origin, strings.Replace(c.server.Addr(), ":", "@", 1)))

	v := visitor{served: map[string]int{}}
	ctx, stop := context.WithCancel(t.Context())
	var visits sync.WaitGroup
	defer visits.Wait()
	defer stop()
	visits.Go(func() {
		for tick := time.Tick(either(10*time.Millisecond, 40*time.Millisecond)); ctx.Err() == nil; <-tick {
			v.visit(at.String(), c.port)
		}
	})
	holds := func(f func() bool) func() bool { return func() bool { v.Lock(); defer v.Unlock(); return f() } }
	remote := []string{"--server", "http://" + api.String(), "--token-file", write(t, c.dir, "token", "secret\n")}
	for i, n := range nodes {
		name, before := fmt.Sprint("web", i+1), -1
		c.eventually(name+" is in the resolver's cache", holds(func() bool {
			if before < 0 {
				before = v.served[n.addr.String()]
			}
			return v.served[n.addr.String()] > before
		}))
		run(t, target.Binary, append([]string{"drain", name, "--for", "30m", "--wait", "10m"}, remote...)...)
		v.Lock()
		n.kill()
		v.Unlock()
		for range 30 { // a cached address would be tried
			v.visit(at.String(), c.port)
		}
		n.boot()
		run(t, target.Binary, append([]string{"undrain", name}, remote...)...)
	}
	v.Lock()
	t.Logf("requests by node: %v; failed: %d", v.served, len(v.failed))
	if len(v.failed) > 0 {
		t.Errorf("%d requests failed; the first: %v", len(v.failed), v.failed[0])
	}
	v.failed = nil
	v.Unlock()
	nodes[0].kill()
	c.eventually("a node that stops without a drain fails requests", holds(func() bool { return len(v.failed) > 0 }))
}
