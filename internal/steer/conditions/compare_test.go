package conditions

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/monitor/monitortest"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

// farm is a real monitor and SnapshotKeeper for the simulated nodes 192.0.2.1 to 192.0.2.3.
type farm struct {
	*SnapshotKeeper
	t   *testing.T
	mon *monitor.Monitor

	mu     sync.Mutex
	faults faults
	probes int
}

// faults holds the results that are not good. A key is a node's number, and may go on with the start of a host name.
// It can also be a path.
type faults map[string]probe.Result

var (
	badGateway = probe.Result{Status: 502, Grade: probe.Valid}
	selfSigned = probe.Result{OK: true, Status: 200, Grade: probe.SelfSigned}
	wrongName  = probe.Result{OK: true, Status: 200, Grade: probe.WrongName}
	newKey     = probe.Result{OK: true, Chain: chainOf(2)}
)

func chainOf(certificate byte) *probe.Chain {
	return &probe.Chain{Certificates: []*x509.Certificate{{Raw: []byte{certificate}}}}
}

func startFarm(t *testing.T) *farm {
	f := &farm{t: t}
	served := snapshot.NewCurrent()
	f.mon = monitor.New(monitor.Options{
		Prober: monitortest.Prober(f.answerProbe), Changed: func() { f.ApplyVerdicts() },
		Hosts: monitor.NewHosts(served, netip.AddrPort{}), MaxInFlight: 64, Log: slog.New(slog.DiscardHandler),
	})
	f.SnapshotKeeper = New(served, Options{Health: fakeHealth{verdicts: f.mon.Verdicts, ask: f.mon.Ask}, Probes: f.mon.Results(3 * time.Second)})
	f.EndStartup()
	go f.mon.Run(t.Context())
	go f.Run(t.Context())
	t.Cleanup(func() { time.Sleep(time.Minute) }) // for the probes in flight
	return f
}

func (f *farm) answerProbe(_ context.Context, k monitor.Key, check *steertxt.Check) probe.Result {
	time.Sleep(roundTrip)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.probes++
	if check.Role != steertxt.RoleAny { // node 1 is the writer
		if k.Addr.As4()[3] == 1 {
			return probe.Result{OK: true, Role: steertxt.RoleWritable}
		}
		return probe.Result{Role: steertxt.RoleReplica}
	}
	if r, ok := f.faults[check.Path]; ok && check.Path != "" {
		return r
	}
	isMail := check.Type == steertxt.CheckSMTP
	if isMail && check.TLS == steertxt.TLSNone && !check.TriesTLS {
		return probe.Result{OK: true}
	}
	for prefix, r := range f.faults {
		if strings.HasPrefix(fmt.Sprint(k.Addr.As4()[3], " ", check.SentName()), prefix) {
			return r
		}
	}
	if isMail {
		return probe.Result{OK: true, Chain: chainOf(1)}
	}
	return probe.Result{OK: true, Status: 200, Grade: probe.Valid}
}

// setFaults returns the number of probes since its last call.
func (f *farm) setFaults(list faults) (probes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.faults = list
	probes, f.probes = f.probes, 0
	return probes
}

func (f *farm) serveZone(origin, records string) {
	s := snapshot.Steered(programOf(f.t, origin, records+"unused._check TXT \"v=check2; type=http\"\n"))
	old := f.Snapshot().Zones.Get(s.Apex())
	s.Steering.Slots = f.mon.Bind(s.Steering.Program, f.findArrivals(s))
	f.Serve(snapshot.Change{Put: []*snapshot.Served{s}})
	if old != nil {
		f.mon.Unbind(old.Steering.Slots)
	}
}

func (f *farm) findArrivals(s *snapshot.Served) func() []steer.Arrival {
	snap := f.Snapshot()
	old := snap.Zones.Get(s.Apex())
	if old == nil {
		return nil
	}
	return func() []steer.Arrival {
		return s.Program().Arrivals(old.Zone, &steer.Inputs{LiveProgram: old.Steering, Verdicts: snap.Verdicts})
	}
}

// wantNodes waits, and then checks the nodes that a label of a.example is answered with.
func (f *farm) wantNodes(wait time.Duration, label, want string) {
	f.t.Helper()
	synctest.Sleep(wait)
	snap := f.Snapshot()
	p, rules := snap.Rules(fmt.Appendf(nil, "%c%s\x01a\x07example\x00", len(label), label))
	_, list := report.Answers(p, rules[0], steer.V4, snap.Verdicts, steer.NewChooser())
	slices.SortFunc(list, netip.Addr.Compare)
	if got := strings.Trim(strings.ReplaceAll(fmt.Sprint(list), "192.0.2.", ""), "[]"); got != want {
		f.t.Fatalf("%s gets the nodes %q, want %q", label, got, want)
	}
}

func steerNodes(label, tags string) string {
	return fmt.Sprintf("%[1]s A 192.0.2.1\n%[1]s A 192.0.2.2\n%[1]s A 192.0.2.3\n%[1]s._steer TXT \"v=steer2; %s\"\n", label, tags)
}

func repeatRecords(n int, records string) string {
	var all strings.Builder
	for i := range n {
		all.WriteString(strings.ReplaceAll(records, "#", fmt.Sprint(i)))
	}
	return all.String()
}

func TestNodesAreCompared(t *testing.T) {
	const (
		all      = "1 2 3"
		www      = "www CNAME lb\n"
		failover = "; policy=failover; order=192.0.2.1,192.0.2.2,192.0.2.3"
		manual   = failover + "; failback=manual"
		tlsa     = "_25._tcp.lb TLSA 3 0 0 01\n"
	)
	web := steerNodes("lb", "check=http")
	mail := steerNodes("lb", "check=smtp")
	declare := func(ct, tags string) string {
		return fmt.Sprintf("%s._check TXT \"v=check2; type=%[1]s; %s\"\n", ct, tags)
	}
	customers := func(bad, good int) string {
		return web + repeatRecords(bad, "bad# CNAME lb\n") + repeatRecords(good, "good# CNAME lb\n")
	}
	for _, c := range []struct {
		name, records string
		faults        faults
		want          string
	}{
		{"self-signed", web, faults{"1": selfSigned}, "2 3"},
		{"wrong name", web, faults{"1": wrongName}, "2 3"},
		{"unknown CA", web, faults{"1": {OK: true, Grade: probe.Unproven}}, all},
		{"few are valid", web, faults{"1": selfSigned, "2": wrongName}, all},
		{"none is valid", web, faults{"": selfSigned}, all},
		{"one valid node is dead", web, faults{"1": selfSigned, "2": {}}, "3"},
		{"all valid nodes are dead", web, faults{"1": selfSigned, "2": {}, "3": {}}, "1"},
		{"one of many names", web + repeatRecords(20, steerNodes("n#", "check=http")), faults{"1 lb": selfSigned}, "2 3"},
		{"all other names", web + repeatRecords(20, steerNodes("n#", "check=http")), faults{"1 n": selfSigned}, all},
		{"verify=no", web + declare("http", "verify=no"), faults{"1": selfSigned}, all},
		{"version 1", web + www + "http._check TXT \"v=check1; type=http\"\n", faults{"1": selfSigned, "2 www": badGateway}, all},
		{"failover", steerNodes("lb", "check=http"+failover), faults{"1": selfSigned}, "2"},
		{"manual failover", steerNodes("lb", "check=http"+manual), faults{"1": selfSigned}, "1"},
		{"shared probes", steerNodes("lb", "check=http"+manual) + steerNodes("x", "check=http") + declare("http", "host=x"), faults{"1": selfSigned}, "1"},
		{"certificate of www", web + www, faults{"1 www": selfSigned}, "2 3"},
		{"default certificate beside www", web + www, faults{"1 lb": wrongName}, all},
		{"default certificate beside customers", customers(0, 3), faults{"1 lb": wrongName}, all},

		{"www", customers(0, 100) + www, faults{"1 www": badGateway}, "2 3"},
		{"chain", web + "www CNAME Edge\nedge CNAME LB\n", faults{"1 www": badGateway}, "2 3"},
		{"not a 5xx", web + www, faults{"1 www": {Status: 404}, "2 www": {Silent: true}}, all},
		{"host=", web + www + declare("http", "host=lb"), faults{"1 www": badGateway}, all},
		{"staging beside www", customers(1, 0) + www, faults{"1 bad": badGateway}, all},
		{"under half", customers(4, 5), faults{"1 bad": badGateway}, all},
		{"half", customers(5, 5), faults{"1 bad": badGateway}, "2 3"},
		{"thousands", customers(3000, 0), faults{"1 bad": badGateway}, "2 3"},
		{"each node lacks a site", customers(2, 0), faults{"1 bad0": badGateway, "2 bad1": badGateway, "3 bad1": badGateway}, all},

		{"TLSA", mail + tlsa + signedApex, faults{"1": newKey, "2": newKey}, "3"},
		{"tls=starttls", mail + tlsa + signedApex + declare("smtp", "tls=starttls"), faults{"1": newKey}, "2 3"},
		{"no STARTTLS", mail + tlsa + signedApex, faults{"1": {OK: true, Grade: probe.NoTLS}}, "2 3"},
		{"no host matches", mail + tlsa + signedApex, faults{"": newKey}, all},
		{"unsigned TLSA", mail + tlsa + declare("smtp", "tls=starttls"), faults{"1": newKey}, all},
		{"no TLSA", mail + signedApex, faults{"1": {}}, all},
		{"tls=no", mail + tlsa + signedApex + declare("smtp", "tls=no"), faults{"1": {}}, all},
		{"TLSA in a manual failover", steerNodes("lb", "check=smtp"+manual) + tlsa + signedApex, faults{"1": newKey}, "1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := startFarm(t)
				f.serveZone("a.example.", c.records)
				synctest.Sleep(time.Minute)
				f.setFaults(c.faults)
				f.wantNodes(2*time.Minute, "lb", c.want)
				for range 20 {
					f.wantNodes(time.Second, "lb", c.want)
				}
				f.setFaults(nil)
				synctest.Sleep(2 * time.Minute)
				if got := f.mon.Counts(); got.Up != got.Targets {
					t.Errorf("after the repair: got %+v, want all targets up", got)
				}
			})
		})
	}
}

// signedApex makes a zone look as if geodns had signed it.
const signedApex = `_sigs TYPE65300 \# 1 00
@ NSEC lb SOA NS RRSIG NSEC
@ RRSIG SOA 13 2 300 20400101000000 20000101000000 1 a.example. AAAA
`

func TestMXHostsAreCompared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFarm(t)
		f.setFaults(faults{"1 mx1.a.example": newKey})
		hosts := repeatRecords(2, "@ MX 10 mx#\nmx# A 192.0.2.#\n_25._tcp.mx# CNAME dane\n")
		f.serveZone("a.example.", signedApex+hosts+"dane TLSA 3 0 0 01\n_steer TXT \"v=steer2; type=MX; check=smtp\"\n")
		synctest.Sleep(time.Minute)
		if list, counts := f.mon.Targets(1); counts.Down != 1 || !strings.Contains(list[0].Last.Reason, "matches no TLSA record") {
			t.Errorf("got %d hosts down and the reason %q, want one for its TLSA record", counts.Down, list[0].Last.Reason)
		}
		if got := f.mon.TLSAProblems(f.Snapshot()); len(got) != 1 {
			t.Errorf("got the warnings %v, want one", got)
		}
	})
}

func TestCNAMEsFollowEdits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFarm(t)
		f.setFaults(faults{"1 shop": badGateway})
		web := steerNodes("lb", "check=http") + steerNodes("www", "check=http") + "shop CNAME www\n"
		for _, step := range []struct{ origin, records, want string }{
			{"a.example.", web, "1 2 3"},
			{"b.example.", "shop CNAME edge.a.example.\n", "1 2 3"},
			{"a.example.", web + "edge CNAME lb\n", "2 3"},
			{"b.example.", "shop CNAME shop\n", "1 2 3"},
			{"b.example.", "shop CNAME edge.a.example.\n", "2 3"},
			{"a.example.", web + "edge CNAME lb\nhttp._check TXT \"v=check2; type=http; header=X-Token: 1\"\n", "1 2 3"},
		} {
			f.serveZone(step.origin, step.records)
			f.wantNodes(5*time.Minute, "lb", step.want)
			f.wantNodes(0, "www", "1 2 3")
		}
		f.serveZone("a.example.", "")
		synctest.Sleep(time.Minute)
		f.setFaults(nil)
		synctest.Sleep(time.Minute)
		if got := f.setFaults(nil); got != 0 {
			t.Errorf("got %d probes without a policy, want none", got)
		}
	})
}

func TestCNAMEFailureNeedsProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFarm(t)
		f.serveZone("a.example.", steerNodes("lb", "check=http")+"www CNAME lb\nstaging CNAME lb\n")
		for range 10 {
			for seconds, list := range map[int]faults{
				1:  {"1 www": badGateway},
				15: {"1 www": badGateway, "2 www": badGateway, "3 www": badGateway},
				20: {"1 staging": badGateway},
			} {
				f.setFaults(list)
				for i := range seconds + 10 {
					if i == seconds {
						f.setFaults(nil)
					}
					f.wantNodes(time.Second, "lb", "1 2 3")
					if got := f.mon.Counts(); got.Down+got.Flaky != 0 {
						t.Fatalf("with the faults %v: got %+v, want no target down or flaky", list, got)
					}
				}
			}
		}
		f.setFaults(faults{"1 www": badGateway})
		f.wantNodes(12*time.Second, "lb", "2 3")
	})
}

func TestCNAMEsCostFewProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFarm(t)
		broken := faults{"1 n1": badGateway}
		countProbes := func(cnames int) int {
			f.serveZone("a.example.", steerNodes("lb", "check=http")+repeatRecords(cnames, "n# CNAME lb\n"))
			synctest.Sleep(time.Minute)
			f.setFaults(broken)
			synctest.Sleep(100 * time.Second)
			return f.setFaults(broken)
		}
		without := countProbes(0)
		if got := (countProbes(5000) - without) / 3; got < 40 || got > 60 {
			t.Errorf("5000 CNAMEs cost a node %d probes in 100 s, want about 50", got)
		}
	})
}

func TestInferiorNodeAmongFewNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFarm(t)
		f.serveZone("a.example.", repeatRecords(4, steerNodes("n#", "check=http"))+"www CNAME n1\n")
		synctest.Sleep(time.Minute)
		f.setFaults(faults{"1 n0": selfSigned, "2 www": badGateway})
		f.wantNodes(8*time.Second, "n0", "2 3")
		f.wantNodes(2*time.Second, "n1", "1 3")
		for range 30 {
			f.wantNodes(time.Second, "n2", "1 2 3")
			if !f.Snapshot().Verdicts.Reached(0) {
				t.Fatal("the self-signed node ranks with dead nodes, want above them")
			}
		}
	})
}

func TestSilentWWWHidesNoKeptFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFarm(t)
		f.serveZone("a.example.", steerNodes("lb", "check=http")+"www CNAME lb\n")
		synctest.Sleep(time.Minute)
		f.setFaults(faults{"1 www": badGateway, "2 www": badGateway, "3 www": {Silent: true}})
		f.wantNodes(2*time.Minute, "lb", "1 2 3")
		if got := f.mon.KeptFaults(); len(got) != 2 {
			t.Errorf("got the warnings %v, want one for each of the two nodes that reply 502", got)
		}
	})
}
