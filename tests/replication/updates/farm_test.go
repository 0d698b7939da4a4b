package updates

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
)

// Cluster 9 uses the sample zone farm.example and the sample configuration. Only the checks are
// changed, to use unprivileged ports.

// The pools' keys, from zones/geodns.yaml.
var (
	webPool = key{"web.farm.example.", dns.HmacSHA256, "d2ViIG1hY2hpbmVzIG9mIGZhcm0uZXhhbXBsZSwgMzI="}
	apiPool = key{"api.farm.example.", dns.HmacSHA256, "YXBpIG1hY2hpbmVzIG9mIGZhcm0uZXhhbXBsZSwgMzI="}
)

// machines is the number of machines that register concurrently, half at each site.
const machines = 100

// machine is a web server with its own address.
type machine struct {
	f    *farm
	addr string
	web  *http.Server
}

// farm is the machines, and the server that they register with.
type farm struct {
	*server
	t    *testing.T
	port int
	live map[string]bool // addresses of machines that are registered and live
}

// site is an address prefix and a client located near it.
type site struct{ prefix, client string }

var sites = []site{{"127.0.91.", "127.44.0.1"}, {"127.0.92.", "127.1.0.1"}} // London, New York

func newFarm(t *testing.T) *farm {
	t.Helper()
	f := &farm{t: t, port: int(harness.FreePort(t).Port()), live: map[string]bool{}}
	zone, config := sample(t, "farm.example.zone"), sample(t, "geodns.yaml")
	// The machines run in this process, so a stall must not last for all of fall= probes. It can also make them flaky.
	const patient = "every=500ms; timeout=500ms; fall=7; rise=2; flaky=report"
	zone = replace(t, zone, `type=http; path=/healthz; body=web.farm.example`,
		fmt.Sprintf("type=http; port=%d; path=/healthz; body=web.farm.example; %s", f.port, patient))
	for _, line := range []string{"listen: [\"127.0.0.1:@PORT@\"]", "zones: zones", "store: geodns.db", `control: ""`, `http: ""`} {
		word, _, _ := strings.Cut(line, ":")
		config = replace(t, config, regexp.MustCompile("(?m)^"+word+":.*$").FindString(config), line)
	}
	config = replace(t, config, "networks.csv", write(t, sample(t, "networks.csv"), t.TempDir(), "networks.csv"))
	for _, s := range sites {
		f.start(s.prefix + "1") // already in the zone file
	}
	f.server = startWith(t, config+refusing+"probe-allow: [127.0.88.0/21]\n", 3*machines, map[string]string{"farm.example": zone})
	return f
}

func sample(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(project.Path("zones/" + name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// replace replaces a string that must occur exactly once.
func replace(t *testing.T, text, old, young string) string {
	t.Helper()
	if old == "" || strings.Count(text, old) != 1 {
		t.Fatalf("the sample has %d occurrences of %q, want 1", strings.Count(text, old), old)
	}
	return strings.Replace(text, old, young, 1)
}

// start starts a machine, which does not register yet.
func (f *farm) start(addr string) *machine {
	f.t.Helper()
	l, err := net.Listen("tcp", fmt.Sprintf("%s:%d", addr, f.port))
	if err != nil {
		f.t.Fatal(err)
	}
	m := &machine{f: f, addr: addr, web: &http.Server{
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "web.farm.example") }),
		ReadHeaderTimeout: 10 * time.Second,
	}}
	go func() { _ = m.web.Serve(l) }()
	f.t.Cleanup(func() { _ = m.web.Close() })
	return m
}

// tell registers or deregisters a machine by updating the pool's name and the machine's own name.
func (m *machine) tell(comes bool) error {
	var list []dns.RR
	for _, name := range []string{"www", "node" + strings.ReplaceAll(m.addr, ".", "-") + ".web"} {
		rr, err := dns.NewRR(fmt.Sprintf("%s.farm.example. 30 A %s", name, m.addr))
		if err != nil {
			return err
		}
		list = append(list, rr)
	}
	u := new(dns.Msg).SetUpdate("farm.example.")
	if comes {
		u.Insert(list)
	} else {
		u.Remove(list)
	}
	r, err := m.f.exchange(webPool, "udp", u)
	if err == nil && r.Rcode != dns.RcodeSuccess {
		err = errors.New(dns.RcodeToString[r.Rcode])
	}
	return err
}

// all calls do concurrently for each element.
func all[T any](list []T, do func(T) error) error {
	errs := make([]error, len(list))
	var wait sync.WaitGroup
	for i := range list {
		wait.Go(func() { errs[i] = do(list[i]) })
	}
	wait.Wait()
	return errors.Join(errs...)
}

// add starts machines at each site, numbered starting at from, and registers them concurrently.
func (f *farm) add(from, each int) []*machine {
	f.t.Helper()
	var list []*machine
	for _, s := range sites {
		for i := range each {
			list = append(list, f.start(s.prefix+fmt.Sprint(from+i)))
		}
	}
	if err := all(list, func(m *machine) error { return m.tell(true) }); err != nil {
		f.t.Fatal(err)
	}
	for _, m := range list {
		f.live[m.addr] = true
	}
	return list
}

// wwwOf queries as a site's client. The answer must contain at most four machines, all from that
// site.
func (f *farm) wwwOf(s site) ([]string, error) {
	c := &dns.Client{Timeout: 5 * time.Second, Dialer: &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(s.client)}, Timeout: 5 * time.Second}}
	r, _, err := c.Exchange(new(dns.Msg).SetQuestion("www.farm.example.", dns.TypeA), f.Addr())
	if err != nil {
		return nil, err
	}
	got := data(r, dns.TypeA)
	if r.Rcode != dns.RcodeSuccess || len(got) == 0 || len(got) > 4 {
		return nil, fmt.Errorf("the client %s is answered %v", s.client, r)
	}
	for _, a := range got {
		if !strings.HasPrefix(a, s.prefix) {
			return nil, fmt.Errorf("the client %s is led to %s", s.client, a)
		}
	}
	return got, nil
}

// answered waits until each site's clients get exactly that site's live machines.
func (f *farm) answered(when string) {
	f.t.Helper()
	for _, s := range sites {
		want := map[string]bool{s.prefix + "1": true}
		for a := range f.live {
			if strings.HasPrefix(a, s.prefix) {
				want[a] = true
			}
		}
		var got map[string]bool
		if !harness.Within(30*time.Second, 300*time.Millisecond, func() bool {
			got = map[string]bool{}
			for range 5 * machines { // the chance of missing one of 51 machines is 10^-18
				list, err := f.wwwOf(s)
				if err != nil {
					f.t.Fatalf("%s: the query for www failed: %v", when, err)
				}
				for _, a := range list {
					got[a] = true
				}
			}
			return maps.Equal(got, want)
		}) {
			f.t.Fatalf("%s: clients at %s are led to %v, not to %v",
				when, s.client, slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
		}
	}
}

// stored returns the number of www addresses, as seen by a client that may update them.
func (f *farm) stored() int {
	f.t.Helper()
	r := f.signed(webPool, "tcp", new(dns.Msg).SetQuestion("www.farm.example.", dns.TypeA))
	return len(data(r, dns.TypeA))
}

func (f *farm) serial() uint32 {
	f.t.Helper()
	r := f.ask("farm.example.", dns.TypeSOA)
	if soa, ok := r.Answer[0].(*dns.SOA); ok {
		return soa.Serial
	}
	f.t.Fatalf("no SOA: %v", r)
	return 0
}

// Machines register, fail, are replaced, recover and deregister concurrently. The server needs no
// commands, restarts or reloads.
func TestFarm(t *testing.T) {
	t.Parallel()
	f := newFarm(t)
	first := f.serial()
	f.answered("at first")

	list := f.add(11, machines/2)
	f.answered("100 registered at once")
	if serial := f.serial(); serial != first+machines {
		t.Errorf("%d updates led from serial %d to %d", machines, first, serial)
	}
	if n := f.stored(); n != machines+2 {
		t.Errorf("www has %d addresses, not %d", n, machines+2)
	}

	// Ten machines crash. They stay in the zone, so only probes detect the failure.
	dead := slices.Concat(list[:5], list[len(list)-5:])
	for _, m := range dead {
		if err := m.web.Close(); err != nil {
			t.Fatal(err)
		}
		delete(f.live, m.addr)
	}
	f.answered("ten have died")
	if n := f.stored(); n != machines+2 {
		t.Errorf("www has %d addresses after ten have died, not %d", n, machines+2)
	}

	// New machines replace them, while others deregister cleanly.
	leaving := list[10:40]
	left := make(chan error, 1)
	go func() { left <- all(leaving, func(m *machine) error { return m.tell(false) }) }()
	f.add(101, 5)
	if err := <-left; err != nil {
		t.Fatal(err)
	}
	for _, m := range leaving {
		delete(f.live, m.addr)
	}
	f.answered("thirty have left, ten have come")
	if n := f.stored(); n != machines+2-len(leaving)+10 {
		t.Errorf("www has %d addresses, not %d", n, machines+2-len(leaving)+10)
	}

	// The crashed machines restart without registering again.
	for _, m := range dead {
		f.start(m.addr)
		f.live[m.addr] = true
	}
	f.answered("the dead have returned")
	f.poolsApart()
}

// poolsApart checks that a pool's key cannot change names outside that pool.
func (f *farm) poolsApart() {
	f.t.Helper()
	before := f.serial()
	for _, line := range []string{"www.farm.example. 60 A 127.0.91.9", "x.web.farm.example. 60 A 127.0.91.9", "web.farm.example. 60 A 127.0.91.9", "api.farm.example. 60 TXT x", "www._steer.farm.example. 60 TXT x"} {
		rr, err := dns.NewRR(line)
		if err != nil {
			f.t.Fatal(err)
		}
		u := new(dns.Msg).SetUpdate("farm.example.")
		u.Insert([]dns.RR{rr})
		if r := f.signed(apiPool, "udp", u); r.Rcode != dns.RcodeRefused {
			f.t.Errorf("the update %q with the key of the pool api got %s, want REFUSED", line, dns.RcodeToString[r.Rcode])
		}
	}
	if serial := f.serial(); serial != before {
		f.t.Errorf("refused updates led from serial %d to %d", before, serial)
	}
}
