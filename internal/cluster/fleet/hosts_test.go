package fleet

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/handover"
	"geodns/internal/config"
)

func joining(entries ...string) func(*Options) { return func(o *Options) { o.Config.Join = entries } }

// With a dead first resolver, a lookup takes 5 s for each search domain.
func TestSlowLookupsDelayNothingElse(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		n.open(1, "a", joining()).start(nil)
		n.open(2, "b", joining()).start(nil)
		h := n.open(3, "c", joining("hangs.example:7946", "slow.example:7946", hostAddress(1).String()))
		h.lookUpHost = func(ctx context.Context, _, host string) ([]netip.Addr, error) {
			if !due.Sleep(ctx, map[string]time.Duration{"hangs.example": time.Hour, "slow.example": 20 * time.Second}[host]) {
				return nil, ctx.Err()
			}
			return []netip.Addr{hostAddress(2).Addr()}, nil
		}
		h.start(nil).wantServers(1, 1, 0, "when Start returns")
		time.Sleep(20*time.Second + 2*joinEvery)
		h.wantServers(1, 2, 0, "after the slow lookup")
	})
}

func TestOwnNameOnLoopbackIsThisServer(t *testing.T) {
	for _, own := range []string{"192.0.2.1:7946", "[2001:db8::1]:7946"} {
		simulate(t, func(t *testing.T, n *network) {
			h := n.open(1, "a", joining("ns1.example:7946", "ns2.example:7946"), func(o *Options) {
				o.Config.Advertise = netip.MustParseAddrPort(own)
			})
			h.lookUpHost = func(_ context.Context, network, host string) ([]netip.Addr, error) {
				if network != "ip4" {
					return nil, errors.New("no suitable address found")
				}
				return []netip.Addr{netip.MustParseAddr(map[string]string{"ns1.example": "127.0.1.1", "ns2.example": "192.0.2.2"}[host])}, nil
			}
			h.start(nil)
			if got := h.Status().Unreached; !slices.Equal(got, []string{"ns2.example:7946"}) {
				t.Errorf("with its own name at %s, unreached = %q, want only ns2.example:7946", own, got)
			}
		})
	}
}

func TestMovedServerIsNoDuplicate(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		for _, number := range []int{4, 5, 2} { // it moves again before the engines have caught up
			ns[2].Close()
			ns[2] = n.open(number, "b", func(o *Options) { o.Name = "ns2" }).start(nil)
			time.Sleep(heardFor + 2*reportEvery)
			for _, h := range ns[1:] {
				h.wantServers(1, 2, 0, "after the move")
				if s := h.server("ns2"); s.Address != hostAddress(number) || s.Duplicate.IsValid() {
					t.Errorf("ns%d lists the moved server as %+v, want its new address and no duplicate", h.number, s)
				}
			}
		}
		time.Sleep(2 * time.Minute)
		for _, h := range ns[1:] {
			if h.wantServers(1, 2, 0, "later"); h.logged("fleet-duplicate-name") > 0 {
				t.Error(&h.log)
			}
		}
	})
}

func TestBusyPortIsBoundLater(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.43.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	o := Options{
		Name: "ns1", Voter: newVoter(1), Log: slog.New(slog.DiscardHandler),
		Config: config.Fleet{Listen: netip.MustParseAddrPort(busy.Addr().String()), Keys: testKeys(t, "a")},
	}
	start := func(inherited *handover.Sockets, saved *Saved) *Fleet {
		f, err := Open(o, inherited)
		if err != nil || f.Start(t.Context(), 0, saved) != nil {
			t.Fatal("the fleet did not start", err)
		}
		t.Cleanup(f.Close)
		if p := f.Status().Problems; len(p) != 1 || !strings.Contains(p[0].Text, "fleet.listen") || !strings.Contains(p[0].Text, "in use") {
			t.Errorf("problems = %+v, want only that fleet.listen is in use", p)
		}
		return f
	}
	var sockets handover.Sockets
	defer sockets.Close()
	f := start(&sockets, start(nil, nil).Pause(&sockets)) // an upgrade has no sockets to pass on
	_ = busy.Close()
	for began := time.Now(); len(f.Status().Problems) > 0; time.Sleep(reportGap) {
		if time.Since(began) > time.Minute {
			t.Fatalf("problems a minute after the port became free: %v, want none", f.Status().Problems)
		}
	}
	conn, err := net.Dial("tcp", o.Config.Listen.String())
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
}

// A peer can be heard before the first lookup has ended, as after an upgrade. It must not count as unreached as well.
func TestListedAddressNeedsNoLookup(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		h := n.fleet("ab")[1]
		time.Sleep(5 * time.Second)
		var got []string
		h.locked(func() {
			h.setJoin(nil)
			h.setJoin([]string{hostAddress(1).String(), hostAddress(2).String(), hostAddress(9).String()})
			got = h.unreached()
		})
		if want := []string{hostAddress(9).String()}; !slices.Equal(got, want) {
			t.Errorf("unreached() = %q, want %q", got, want)
		}
	})
}
