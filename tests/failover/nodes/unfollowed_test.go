package nodes

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// follower is a secondary with a lead=self failover. The test controls its primaries.
type follower struct {
	*cluster
	socket, http string
	primaries    []*primary
	lon, nyc     *node
}

const (
	secret = "bm90aGluZyB0aGF0IGFueWJvZHkgc2hvdWxkIGtub3c="
	xfer   = "xfer."
)

// primary is a fake primary name server.
type primary struct {
	f    *follower
	addr netip.AddrPort

	mu   sync.Mutex
	does conduct
}

// conduct configures a fake primary's behaviour and faults.
type conduct struct {
	serial uint32
	dead   bool          // never respond
	rcode  int           // RCODE for all responses
	denies int           // RCODE for transfers only
	clock  time.Duration // clock skew
	slow   time.Duration // duration of a transfer
}

// set changes the primary's behaviour and returns the time of the change.
func (p *primary) set(c conduct) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.does = c
	return time.Now()
}

// records returns the zone's records, without the closing SOA.
func (p *primary) records(serial uint32) (list []dns.RR) {
	text := strings.NewReplacer("SERIAL", fmt.Sprint(serial), "ADDR", p.f.prefix, "PORT", fmt.Sprint(p.f.port), "TIMING", timing).Replace(`$ORIGIN cluster.example.
$TTL 30
@ SOA ns1 hostmaster SERIAL 3600 600 604800 60
@ NS  ns1.elsewhere.example.
www A ADDR.10
www A ADDR.140
lon._site  TXT "v=site1; net=ADDR.0/25"
nyc._site  TXT "v=site1; net=ADDR.128/25"
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; lead=self; check=web"
www._state TXT "v=state1; active=lon"
`)
	z := dns.NewZoneParser(strings.NewReader(text), "", "")
	for rr, ok := z.Next(); ok; rr, ok = z.Next() {
		list = append(list, rr)
	}
	if err := z.Err(); err != nil {
		panic(err)
	}
	return list
}

// ServeDNS implements dns.Handler.
func (p *primary) ServeDNS(w dns.ResponseWriter, req *dns.Msg) {
	p.mu.Lock()
	does := p.does
	p.mu.Unlock()
	if does.dead {
		return
	}
	m := new(dns.Msg).SetReply(req)
	m.Authoritative, m.Rcode = true, does.rcode
	now := time.Now().Unix()
	m.SetTsig(xfer, dns.HmacSHA256, 300, now)
	list := p.records(does.serial)
	transfer := req.Question[0].Qtype == dns.TypeAXFR || req.Question[0].Qtype == dns.TypeIXFR
	switch {
	case does.clock != 0: // RFC 8945 5.2.3
		m.Rcode = dns.RcodeNotAuth
		sig := m.IsTsig()
		sig.Error, sig.OtherLen, sig.OtherData = dns.RcodeBadTime, 6, fmt.Sprintf("%012x", now+int64(does.clock.Seconds()))
	case does.rcode != 0:
	case transfer && does.denies != 0:
		m.Rcode = does.denies
	case transfer:
		parts := make(chan *dns.Envelope)
		go func() {
			defer close(parts)
			for i := range list {
				parts <- &dns.Envelope{RR: list[i : i+1]}
				time.Sleep(does.slow / time.Duration(len(list))) // paces the transfer
			}
			parts <- &dns.Envelope{RR: list[:1]}
		}()
		if err := new(dns.Transfer).Out(w, req, parts); err != nil {
			for range parts { // the secondary has disconnected
			}
		}
		return
	default:
		m.Answer = list[:1]
	}
	_ = w.WriteMsg(m)
}

// follow starts primaries, nodes at two sites, and their secondary.
func follow(t *testing.T, primaries int) *follower {
	c := newCluster(t)
	f := &follower{cluster: c, socket: filepath.Join(c.dir, "socket"), http: c.prefix + ".2:8053"}
	f.lon, f.nyc = c.web(c.addr(10), nil), c.web(c.addr(140), nil)
	var addrs []string
	for i := range primaries {
		p := &primary{f: f, addr: netip.AddrPortFrom(c.addr(3+i), 5300), does: conduct{serial: 5}}
		for _, network := range []string{"udp", "tcp"} {
			listening := make(chan struct{})
			s := &dns.Server{Addr: p.addr.String(), Net: network, Handler: p, TsigSecret: map[string]string{xfer: secret}, NotifyStartedFunc: func() { close(listening) }}
			go func() {
				if err := s.ListenAndServe(); err != nil {
					panic(err)
				}
			}()
			<-listening
			t.Cleanup(func() { _ = s.Shutdown() })
		}
		f.primaries, addrs = append(f.primaries, p), append(addrs, fmt.Sprintf("%q", p.addr))
	}
	write(t, filepath.Join(c.dir, "zones"), "own.example.zone", "@ 60 SOA ns1 hostmaster 1 3600 600 604800 60\n@ 60 NS ns1.elsewhere.example.\n")
	s, err := target.Start(harness.Spec{Dir: c.dir, Probes: 8, Config: fmt.Sprintf(`listen: ["127.0.0.1:@PORT@"]
zones: zones
store: geodns.db
control: socket
http: %q
probe-allow: [127.0.0.0/8]
keys: [{name: %s, algorithm: hmac-sha256, secret: %q}]
secondary: [{zone: cluster.example, primaries: [%s], key: %s}]
`, f.http, xfer, secret, strings.Join(addrs, ", "), xfer) + harness.TinyGeography(t)})
	if err != nil {
		t.Fatal(err)
	}
	c.server = s
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the server printed:\n%s\nand its status was\n%s", s.Log(), f.status("status"))
		}
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	})
	return f
}

// status runs a command and returns its output.
func (f *follower) status(words ...string) string {
	out, _ := exec.Command(target.Binary, append(words, "--socket", f.socket)...).CombinedOutput()
	return string(out)
}

// ready returns the readyz response.
func (f *follower) ready() (code int, text string) {
	f.t.Helper()
	r, err := http.Get("http://" + f.http + "/readyz")
	if err != nil {
		f.t.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		f.t.Fatal(err)
	}
	return r.StatusCode, string(b)
}

// A failover with lead=self follows its primary only while transfers work. A primary that responds
// but fails transfers must not keep clients at a dead site.
func TestPrimaryNotFollowed(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name      string
		primaries int
		happens   conduct
		lost      string // why the primary is considered lost; empty if it is not
	}{
		{"refuses the transfer", 1, conduct{serial: 6, denies: dns.RcodeRefused}, "AXFR of cluster.example. from PRIMARY: message 1: the primary returned REFUSED"},
		{"refuses the SOA", 1, conduct{serial: 5, rcode: dns.RcodeRefused}, "SOA of cluster.example. from PRIMARY: the primary returned REFUSED"},
		{"has another time", 1, conduct{serial: 5, clock: -400 * time.Second}, "the peer returned BADTIME"},
		{"was restored with an older serial", 1, conduct{serial: 4}, "primary PRIMARY has serial 4 for zone cluster.example., which is not newer than the local serial 5"},
		{"is dead", 1, conduct{serial: 5, dead: true}, "no response within 4s"},
		{"is quiet", 1, conduct{serial: 5}, ""},
		{"sends a large zone", 1, conduct{serial: 6, slow: 9 * time.Second}, ""},
		{"refuses the transfer, another one is as old as the copy", 2, conduct{serial: 6, denies: dns.RcodeRefused}, ""},
		{"is dead, another one is not", 2, conduct{serial: 5, dead: true}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			// TestHeard in internal/transfer/refresh has a quiet primary, and these pairs of primaries.
			suite.Extra.Case(t, measuring || test.primaries == 1 && test.name != "is quiet")
			t.Parallel()
			f := follow(t, test.primaries)
			lon, nyc := f.lon, f.nyc
			w := f.watch("www", dns.TypeA, "")
			begin := time.Now()
			w.until("names London's node", begin, only(lon.addr))
			f.finds("up", lon.addr, nyc.addr)

			first := f.primaries[0]
			began := first.set(test.happens)
			lon.kill()
			if test.lost == "" {
				w.watchFor(time.Until(began.Add(12 * time.Second)))
				w.always(began, func(s *sighting) string {
					if !only(lon.addr)(s) {
						return "the primary can be followed, and says London"
					}
					return ""
				})
				return
			}
			took := w.until("names New York's node", began, only(nyc.addr)).got.Sub(began)
			figure(t, "London's node in answers", took, alone)
			why := strings.ReplaceAll(test.lost, "PRIMARY", first.addr.String())
			var code int
			// After a stall, the first reason may be another one.
			f.eventuallyPrints("status, zone status and readyz say that the primary is lost: "+why, func() bool {
				var ready string
				code, ready = f.ready()
				return !slices.ContainsFunc([]string{f.status("status"), f.status("zone", "status", origin), ready}, func(text string) bool {
					return !strings.Contains(text, why) || !strings.Contains(text, "lost")
				})
			})
			if code != http.StatusOK {
				t.Errorf("readyz answers %d: all secondaries would be withdrawn at the same time", code)
			}

			returned := first.set(conduct{serial: 7})
			took = w.until("follows the primary again", returned, only(lon.addr)).got.Sub(returned)
			figure(t, "following the primary again", took, settled)
		})
	}
}
