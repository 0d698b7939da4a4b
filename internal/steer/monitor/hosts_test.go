package monitor

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

const cdn = "shop.cdn.example."

// upstream is a resolver that is reached through pipes, so that it runs on the fake clock.
type upstream struct {
	mu    sync.Mutex
	addrs []netip.Addr
	rcode map[uint16]int // by query type
	delay time.Duration
	// broken is a name that gets SERVFAIL, and lost a type that gets no response.
	broken string
	lost   uint16
}

func (u *upstream) set(a, aaaa int, addrs ...netip.Addr) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.addrs, u.rcode = addrs, map[uint16]int{dns.TypeA: a, dns.TypeAAAA: aaaa}
}

func (u *upstream) use(_ *bench, o *options) {
	o.Hosts = NewHosts(snapshot.NewCurrent(), netip.AddrPort{})
	o.Hosts.dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go u.answer(ctx, &dns.Conn{Conn: theirs})
		return ours, nil
	}
}

func (u *upstream) answer(ctx context.Context, c *dns.Conn) {
	defer c.Close()
	q, err := c.ReadMsg()
	if err != nil {
		return
	}
	if q.Question[0].Qtype == u.lost {
		<-ctx.Done()
		return
	}
	select {
	case <-time.After(u.delay):
	case <-ctx.Done():
	}
	u.mu.Lock()
	r := new(dns.Msg).SetRcode(q, u.rcode[q.Question[0].Qtype])
	r.RecursionAvailable = true
	for _, a := range u.addrs {
		if q.Question[0].Qtype == dns.TypeA {
			rr, _ := dns.NewRR(fmt.Sprint(q.Question[0].Name, " 60 A ", a))
			r.Answer = append(r.Answer, rr)
		}
	}
	if q.Question[0].Name == u.broken {
		r.Rcode, r.Answer = dns.RcodeServerFailure, nil
	}
	u.mu.Unlock()
	_ = c.WriteMsg(r)
}

func hostProgram(t *testing.T, hosts ...string) *steer.Program {
	p := program(t, webCheck)
	for _, host := range hosts {
		p.Targets = append(p.Targets, steer.Target{Host: host})
	}
	return p
}

func (b *bench) becomes(slot uint32, want health.State, says string) {
	b.t.Helper()
	time.Sleep(40 * time.Second)
	if x := b.m.Target(slot); b.m.Verdicts().State(slot) != want || !strings.Contains(x.Last.Reason, says) || x.Node() != cdn {
		b.t.Errorf("%s is %s (%s), want %s (%s)", x.Node(), b.m.Verdicts().State(slot), x.Last.Reason, want, says)
	}
}

// hostTest runs f on the fake clock. Package net must have made its global channels before.
func hostTest(t *testing.T, f func(t *testing.T, u *upstream)) {
	var o options
	new(upstream).use(nil, &o)
	_, _ = o.Hosts.lookup(t.Context(), cdn)
	synctest.Test(t, func(t *testing.T) { f(t, &upstream{}) })
}

func TestReasonNamesAnOverriddenPort(t *testing.T) {
	hostTest(t, func(t *testing.T, u *upstream) {
		u.set(0, 0, addr(1))
		b := run(t, nil, u.use)
		b.dead[addr(1)] = true
		p := hostProgram(t, cdn)
		p.Checks[0].Port = 8081
		b.becomes(b.m.Bind(p, nil)[0], health.Down, "port 8081 (check-port=): 192.0.2.1: refused")
	})
}

func TestHostFollowsItsAddresses(t *testing.T) {
	hostTest(t, func(t *testing.T, u *upstream) {
		u.delay = 700 * time.Millisecond // longer than the check's timeout
		u.set(0, 0, addr(1), addr(2), addr(3))
		b := run(t, nil, u.use)
		b.silent[addr(1)], b.dead[addr(2)] = true, true
		slot := b.m.Bind(hostProgram(t, cdn), nil)[0]
		b.becomes(slot, health.Up, "192.0.2.3: fine")
		if n := b.count(Key{Addr: addr(2), Check: b.m.Target(slot).Check}); n > 1 {
			t.Errorf("a dead address was probed %d times, although another one passes", n)
		}
		u.set(0, 0, addr(2))
		b.becomes(slot, health.Down, "192.0.2.2: refused")
		u.set(0, dns.RcodeServerFailure, addr(4))
		b.becomes(slot, health.Up, "192.0.2.4: fine")
		u.set(dns.RcodeServerFailure, 0)
		b.becomes(slot, health.Unknown, "cannot look up the host")
		u.set(dns.RcodeNameError, dns.RcodeNameError)
		b.becomes(slot, health.Down, "does not exist")

		// The verdict survives a restart, even if the resolver fails then.
		u.set(dns.RcodeRefused, dns.RcodeRefused)
		next := run(t, nil, u.use)
		next.m.Restore(b.m.Export())
		if slot := next.m.Bind(hostProgram(t, cdn), nil)[0]; next.m.Verdicts().State(slot) != health.Down {
			t.Error("the verdict was not restored")
		}
	})
}

// A host in a zone that is served here needs no resolver, and is unknown until that zone is loaded.
func TestHostInServedZone(t *testing.T) {
	hostTest(t, func(t *testing.T, u *upstream) {
		u.set(dns.RcodeNameError, dns.RcodeNameError)
		b := run(t, nil, u.use)
		put := func(s *snapshot.Served) {
			b.m.o.Hosts.served.Store(&snapshot.Snapshot{Zones: snapshot.NewTable().With(snapshot.Change{Put: []*snapshot.Served{s}})})
		}
		put(snapshot.Unavailable("\x07example\x00"))
		slot := b.m.Bind(hostProgram(t, cdn), nil)[0]
		b.becomes(slot, health.Unknown, "not loaded")
		const head = "$ORIGIN example.\n@ 60 SOA ns h 1 60 60 60 60\n@ 60 NS ns\nshop.cdn 60 CNAME a.edge\n"
		put(snapshot.Serve(parseZone(t, head+"*.edge 60 A 192.0.2.7\n")))
		b.becomes(slot, health.Up, "192.0.2.7: fine")
		put(snapshot.Serve(parseZone(t, head+"a.edge 60 CNAME shop.cdn\n")))
		b.becomes(slot, health.Down, "has no address")
		u.set(0, 0, addr(8))
		put(snapshot.Serve(parseZone(t, head+"edge 60 NS ns.elsewhere.\n")))
		b.becomes(slot, health.Up, "192.0.2.8: fine")
	})
}

// Many names for one address must not get around the limit of probes for it.
func TestHostsShareARateLimit(t *testing.T) {
	hostTest(t, func(t *testing.T, u *upstream) {
		var hosts []string
		for i := range 600 {
			hosts = append(hosts, fmt.Sprint("h", i, ".", cdn))
			u.addrs = append(u.addrs[:min(i, 11)], addr(min(i, 11)))
		}
		b := run(t, nil, u.use, func(_ *bench, o *options) { o.rateLimited = true })
		b.set(true, u.addrs...)
		b.m.Bind(hostProgram(t, hosts...), nil)
		time.Sleep(time.Second)
		b.mu.Lock()
		defer b.mu.Unlock()
		probes := map[netip.Addr]int{}
		for k, n := range b.asked {
			probes[k.Addr] += n
		}
		if n := probes[addr(0)]; n < 200 || n > 402 || len(probes) != maxHostAddrs { // one second, and the burst of another
			t.Errorf("probes by address = %v, want 8 addresses, and 200 to 402 probes of the first", probes)
		}
	})
}

func TestProviderWithBrokenDNS(t *testing.T) {
	hostTest(t, func(t *testing.T, u *upstream) {
		u.broken = cdn
		u.set(dns.RcodeServerFailure, dns.RcodeServerFailure)
		b := run(t, nil, u.use)
		slot := b.m.Bind(hostProgram(t, cdn, "other.example."), nil)[0]
		b.becomes(slot, health.Unknown, "cannot look up the host: ") // the resolver may be at fault
		u.set(0, 0, addr(1))
		b.becomes(slot, health.Down, "although other look-ups work")
	})
}

func TestHostWithNullAddress(t *testing.T) {
	hostTest(t, func(t *testing.T, u *upstream) {
		u.set(0, 0, netip.IPv4Unspecified(), addr(1))
		b := run(t, nil, u.use)
		slot := b.m.Bind(hostProgram(t, cdn), nil)[0]
		b.becomes(slot, health.Up, "192.0.2.1: fine")
		u.set(0, 0, netip.IPv4Unspecified())
		b.becomes(slot, health.Down, "resolves only to 0.0.0.0")
	})
}

func TestLostAAAAQuery(t *testing.T) {
	hostTest(t, func(t *testing.T, u *upstream) {
		u.lost = dns.TypeAAAA
		u.set(0, 0, addr(1))
		var o options
		u.use(nil, &o)
		began := time.Now() // on the fake clock
		if found, _ := o.Hosts.lookup(t.Context(), cdn); len(found[0]) != 1 || time.Since(began) != grace[1] {
			t.Errorf("found %v after %v", found, time.Since(began))
		}
	})
}
