package aliases

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/egress"
	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
)

// server is a primary whose resolver is a function, so that the tests can run on a fake clock.
// tests/replication/transfers has real resolvers.
type server struct {
	t testing.TB
	*publish.Publisher
	keeper   *conditions.SnapshotKeeper
	follower *Follower
	stop     func()

	mu      sync.Mutex
	reply   func(t uint16) (Reply, error)
	queries map[uint16]int
	down    bool // every probed address fails its check
}

func start(t testing.TB, store *zonestore.Store) *server {
	return startWith(t, publish.Options{Store: store})
}

func startWith(t testing.TB, o publish.Options) *server {
	s, live := &server{t: t, queries: map[uint16]int{}}, snapshot.NewCurrent()
	s.keeper = conditions.New(live, conditions.Options{Health: s})
	o.Health, o.Failed = s, func(_ wire.Domain, what publish.Trouble, err error) {
		t.Errorf("publishing reported the failure %q: %v", what, err)
	}
	s.Publisher = publish.New(s.keeper, o)
	s.follower = New(Options{
		Zones: s.Aliases, Snapshot: live, Guard: egress.New([]netip.Prefix{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("2001:db8::/32")}),
		Log: slog.New(slog.DiscardHandler), Ask: func(_ context.Context, _ string, t uint16) (Reply, error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.queries[t]++
			return s.reply(t)
		},
	})
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() { s.follower.Run(ctx) })
	s.stop = func() {
		cancel()
		work.Wait()
		s.Storage.Close()
	}
	t.Cleanup(s.stop)
	return s
}

func (*server) Bind(p *steer.Program, _ func() []steer.Arrival) []uint32 {
	return make([]uint32, len(p.Targets))
}

func (s *server) Extend(_ []uint32, p *steer.Program, _ func() []steer.Arrival) []uint32 {
	return s.Bind(p, nil)
}
func (*server) Unbind([]uint32)      {}
func (*server) Retire(_, _ []uint32) {}
func (*server) Isolated() bool       { return false }
func (*server) Ask([]uint32)         {}

func (*server) Preview(*steer.Program, []steer.Arrival) *health.Verdicts { return nil }

func (s *server) Verdicts() *health.Verdicts {
	return healthtest.Verdicts([]health.State{map[bool]health.State{false: health.Up, true: health.Down}[s.down]}, nil)
}

func (s *server) replies(f func(t uint16) (Reply, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reply = f
}

func replyOf(t uint16, ttl time.Duration, addrs ...string) Reply {
	r := Reply{TTL: ttl}
	for _, text := range addrs {
		if a := netip.MustParseAddr(text); a.Is4() == (t == dns.TypeA) {
			r.Addrs = append(r.Addrs, a)
		}
	}
	return r
}

func (s *server) resolves(addrs ...string) {
	s.replies(func(t uint16) (Reply, error) { return replyOf(t, 0, addrs...), nil })
}

func (s *server) fails() {
	s.replies(func(uint16) (Reply, error) { return Reply{}, errors.New("SERVFAIL") })
}

func (s *server) vanishes() {
	s.replies(func(uint16) (Reply, error) { return Reply{NXDomain: true}, nil })
}

func change(t testing.TB, origin, text string) publish.Change {
	text = "$ORIGIN " + origin + "\n$TTL 60\n@ SOA ns h 1 2 3 4 60\n@ NS ns\n" + text
	b := zone.NewBuilder()
	_, _ = zonefile.Parse(strings.NewReader(text), zonefile.Options{}, func(rr *wire.RR, _ zonefile.Pos) error {
		b.Add(rr)
		return nil
	}, func(f zonefile.Finding) { t.Fatalf("cannot parse the zone file: %v", f) })
	z, problems := b.Finish()
	if z == nil {
		t.Fatalf("cannot build the zone: %v", problems)
	}
	return publish.Change{Apex: z.Domain(), Zone: z, FileHash: uint64(len(text))}
}

func (s *server) load(text string) { s.Publish([]publish.Change{change(s.t, "shop.test.", text)}) }

func (s *server) zone() *zone.Zone { return s.Serving("\x04shop\x04test\x00") }

func addresses(n zone.Node) string {
	var list []string
	for _, t := range []wire.Type{wire.TypeA, wire.TypeAAAA} {
		set, _ := n.Set(t)
		for data := range wire.Records(set.Records) {
			a, _ := netip.AddrFromSlice(data)
			list = append(list, a.String())
		}
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

// after lets time pass, and checks the addresses of the apex.
func (s *server) after(d time.Duration, want string) {
	s.t.Helper()
	synctest.Sleep(d)
	if got := addresses(s.zone().ApexNode()); got != want {
		s.t.Fatalf("after %v: the apex has %q, want %q", d, got, want)
	}
}

func (s *server) reports(state string, codes ...string) {
	s.t.Helper()
	var got []string
	for _, p := range s.follower.Problems() {
		got = append(got, string(p.Code))
	}
	if target := s.follower.Status(1).Targets[0]; target.State != state || !slices.Equal(got, codes) {
		s.t.Fatalf("the target is %+v with problems %v, want %s with %v", target, got, state, codes)
	}
}

const apexAlias = "@ ALIAS lb.cloud.example.\n"

// following runs a test on a server whose apex follows 192.0.2.1.
func following(t *testing.T, more string, test func(s *server)) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t, nil)
		s.resolves("192.0.2.1")
		s.load(apexAlias + more)
		s.after(0, "192.0.2.1")
		test(s)
	})
}

func TestIntervalIsTheTTLWithinBounds(t *testing.T) {
	for ttl, want := range map[time.Duration]int{0: 360, time.Minute: 60, 24 * time.Hour: 12} {
		synctest.Test(t, func(t *testing.T) {
			s := start(t, nil)
			s.replies(func(t uint16) (Reply, error) { return replyOf(t, ttl, "192.0.2.1"), nil })
			s.load(apexAlias + "$GENERATE 1-100 n$ ALIAS lb.cloud.example.\n")
			s.after(0, "192.0.2.1")
			serial := s.zone().Serial()
			s.after(time.Hour-time.Second, "192.0.2.1")
			if s.queries[dns.TypeA] != want || s.queries[dns.TypeAAAA] != want || s.zone().Serial() != serial {
				t.Errorf("TTL %v: queries %v in an hour, want %d each; serial %d, was %d", ttl, s.queries, want, s.zone().Serial(), serial)
			}
		})
	}
}

func TestFailureKeepsAddresses(t *testing.T) {
	following(t, "", func(s *server) {
		serial := s.zone().Serial()
		s.fails()
		s.after(48*time.Hour, "192.0.2.1")
		s.reports(control.AliasFailing, "alias-lookup-failed")
		if s.zone().Serial() != serial {
			s.t.Error("a failure made a version")
		}
		s.resolves("192.0.2.2", "2001:db8::2")
		s.after(minInterval, "192.0.2.2 2001:db8::2")
		s.reports(control.AliasOK)
		s.replies(func(t uint16) (Reply, error) {
			if t == dns.TypeAAAA {
				return Reply{}, errors.New("timeout")
			}
			return replyOf(t, 0, "192.0.2.3"), nil
		})
		s.after(minInterval, "192.0.2.3 2001:db8::2")
	})
}

// PowerDNS 6666: the target's NXDOMAIN must not blank out the name.
func TestVanishedTargetKeepsAddressesForAnHour(t *testing.T) {
	following(t, "www ALIAS lb.cloud.example.\n", func(s *server) {
		s.vanishes()
		s.after(minInterval, "192.0.2.1")
		s.reports(control.AliasGone, "alias-target-gone")
		s.after(Grace-time.Second, "192.0.2.1")
		s.after(time.Second, "")
		if _, exists := s.zone().Find([]byte("\x03www\x04shop\x04test\x00")); !exists {
			s.t.Error("www no longer exists")
		}
		s.resolves("192.0.2.5")
		s.after(minInterval, "192.0.2.5")
		s.reports(control.AliasOK)
	})
}

func TestRestartContinuesFromTheZone(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		store, err := zonestore.Open(filepath.Join(dir, "db"), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		s := start(t, store)
		restart := func(resolver func(*server)) {
			s.stop()
			serial := s.zone().Serial()
			s = start(t, store)
			resolver(s)
			s.load(apexAlias)
			s.after(time.Minute, "192.0.2.1")
			if s.zone().Serial() != serial {
				t.Errorf("the restart changed the serial from %d to %d", serial, s.zone().Serial())
			}
		}
		s.resolves("192.0.2.1")
		s.load(apexAlias)
		s.after(0, "192.0.2.1")
		restart((*server).fails)
		s.vanishes()
		s.after(Grace/2, "192.0.2.1")
		restart((*server).vanishes)
		s.after(Grace/2, "")
		s.stop()
	})
}

func TestChurn(t *testing.T) {
	const checked = "up._check TXT \"v=check2; type=tcp; port=80\"\n_steer TXT \"v=steer2; check=up\"\n"
	following(t, checked, func(s *server) {
		n := 0
		s.replies(func(t uint16) (Reply, error) {
			if t == dns.TypeA {
				n++
			}
			return replyOf(t, 0, fmt.Sprint("192.0.2.", 1+n%200)), nil
		})
		s.after(minInterval, "192.0.2.2")
		s.after(minInterval, "192.0.2.3")
		versions := func(d time.Duration) uint32 {
			before := s.zone().Serial()
			synctest.Sleep(d)
			return s.zone().Serial() - before
		}
		if got := versions(time.Hour); got != 12 {
			s.t.Errorf("%d versions in an hour, want 12", got)
		}
		s.down = true
		s.keeper.ApplyVerdicts()
		if got := versions(time.Minute); got != 6 {
			s.t.Errorf("%d versions in a minute while the addresses fail, want 6", got)
		}
		s.down = false
		s.keeper.ApplyVerdicts()
		s.resolves("192.0.2.250")
		s.after(time.Minute, "192.0.2.250")
	})
}

// Some balancers that change their addresses at every query cannot answer for AAAA, or drop queries.
func TestChurnWithFailures(t *testing.T) {
	for name, fails := range map[string]func(qtype uint16, n int) bool{
		"AAAA":                func(qtype uint16, _ int) bool { return qtype == dns.TypeAAAA },
		"every other look-up": func(_ uint16, n int) bool { return n%2 == 0 },
	} {
		t.Run(name, func(t *testing.T) {
			following(t, "", func(s *server) {
				s.replies(func(qtype uint16) (Reply, error) {
					n := s.queries[qtype]
					if fails(qtype, n) {
						return Reply{}, errors.New("SERVFAIL")
					}
					return replyOf(qtype, 0, fmt.Sprint("192.0.2.", 1+n%199)), nil
				})
				before := s.zone().Serial()
				synctest.Sleep(time.Hour)
				if got := s.zone().Serial() - before; got < 12 || got > 12+churning {
					s.t.Errorf("%d versions in an hour, want one in five minutes", got)
				}
			})
		})
	}
}

func TestNewTargetKeepsTheOldAddresses(t *testing.T) {
	for name, old := range map[string]string{"alias": "@ ALIAS old.cloud.example.\n", "address": "@ A 192.0.2.1\n"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := start(t, nil)
				s.resolves("192.0.2.1")
				s.load(old)
				s.after(0, "192.0.2.1")
				s.fails()
				s.load(apexAlias)
				s.after(2*Grace, "192.0.2.1")
				s.reports(control.AliasFailing, "alias-lookup-failed")
				s.load(apexAlias + "other TXT edit\n")
				s.after(0, "192.0.2.1")
				s.vanishes()
				s.after(Grace, "192.0.2.1")
				s.after(minInterval, "")
			})
		})
	}
}

func TestPrivateAddressesAreDropped(t *testing.T) {
	following(t, "", func(s *server) {
		s.resolves("10.0.0.1", "192.0.2.2", "::1")
		s.after(minInterval, "192.0.2.2")
		s.reports(control.AliasOK, "alias-address-dropped")
		s.follower.o.Guard.Allow([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")})
		s.follower.Refresh()
		s.after(0, "10.0.0.1")
		s.fails()
		s.follower.o.Guard.Allow(nil)
		s.follower.Refresh()
		s.after(0, "")
	})
}

// PowerDNS 11435 and 4655: a local target is not asked of the resolver. A removed one is no longer asked.
func TestOnlyOutsideTargetsAreLookedUp(t *testing.T) {
	following(t, "", func(s *server) {
		s.Publish([]publish.Change{change(s.t, "cloud.example.", "lb A 198.51.100.1\n")})
		s.after(0, "198.51.100.1")
		clear(s.queries)
		s.after(time.Hour, "198.51.100.1")
		if len(s.queries) > 0 || s.follower.Status(1) != nil {
			s.t.Errorf("queries %v, status %+v", s.queries, s.follower.Status(1))
		}
		s.Publish([]publish.Change{{Apex: wire.Domain("\x05cloud\x07example\x00")}})
		s.after(0, "192.0.2.1")
	})
}

// BenchmarkFanOut measures how long a target's change takes to reach 10,000 aliases, with a store.
func BenchmarkFanOut(b *testing.B) {
	for _, zones := range []int{1, 10_000} {
		b.Run(fmt.Sprint("zones=", zones), func(b *testing.B) {
			store, err := zonestore.Open(filepath.Join(b.TempDir(), "db"), slog.New(slog.DiscardHandler))
			if err != nil {
				b.Fatal(err)
			}
			b.Cleanup(func() { _ = store.Close() })
			s := start(b, store)
			var changes []publish.Change
			for i := range zones {
				text := apexAlias
				if zones == 1 {
					text += "$GENERATE 2-10000 n$ ALIAS lb.cloud.example.\n"
				}
				changes = append(changes, change(b, fmt.Sprintf("z%d.test.", i), text))
			}
			reach := func(addr string) {
				for _, c := range changes {
					for addresses(s.Serving(c.Apex).ApexNode()) != addr {
						time.Sleep(5 * time.Millisecond)
					}
				}
				s.Storage.Flush()
			}
			s.resolves("192.0.2.1")
			s.Publish(changes)
			reach("192.0.2.1")
			rounds := 0
			for b.Loop() {
				rounds++
				addr := fmt.Sprint("192.0.2.", 1+rounds%200)
				s.replies(func(t uint16) (Reply, error) { return replyOf(t, time.Hour, addr), nil })
				s.follower.mu.Lock()
				for _, t := range s.follower.targets {
					t.unrest = 0
				}
				s.follower.mu.Unlock()
				s.follower.Refresh()
				reach(addr)
			}
			s.stop()
			b.ReportMetric(float64(s.queries[dns.TypeA]-1)/float64(rounds), "A-lookups/op")
		})
	}
}
