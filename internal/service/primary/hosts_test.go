package primary

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
	"geodns/internal/service/aliases"
)

// hostWorld is the zones and the resolver behind a hostTable.
type hostWorld struct {
	sync.Mutex
	zones            map[string][]string
	replies          map[uint16][]netip.Addr
	failing          map[uint16]bool
	queries, changes int
}

func (w *hostWorld) ask(_ context.Context, _ string, t uint16) (aliases.Reply, error) {
	w.Lock()
	defer w.Unlock()
	w.queries++
	if w.failing[t] {
		return aliases.Reply{}, errors.New("SERVFAIL")
	}
	return aliases.Reply{Addrs: w.replies[t], TTL: time.Minute}, nil
}

func TestHostTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &hostWorld{zones: map[string][]string{"a": {"ns"}, "b": {"ns"}}, failing: map[uint16]bool{dns.TypeA: true}}
		table := newHostTable(hostSources{
			wanted: func(apex wire.Domain) []string { return w.zones[string(apex)] },
			local:  func(host string) ([]netip.Addr, string) { return nil, host },
			ask:    w.ask,
			changed: func() {
				w.Lock()
				defer w.Unlock()
				w.changes++
			},
		})
		go table.Run(t.Context())
		answer := func(a, aaaa string) {
			w.failing = nil
			w.replies = map[uint16][]netip.Addr{dns.TypeA: {netip.MustParseAddr(a)}, dns.TypeAAAA: {netip.MustParseAddr(aaaa)}}
		}
		follow := func() {
			table.Follow("a")
			table.Follow("b")
		}
		drop := func(zone string) func() {
			return func() {
				delete(w.zones, zone)
				follow()
			}
		}
		for _, step := range []struct {
			what             string
			do               func()
			wait             time.Duration
			want             string
			queries, changes int
		}{
			{"two zones name a host that fails", follow, 0, "[] SERVFAIL", 2, 1},
			{"the resolver recovers", func() { answer("192.0.2.1", "2001:db8::1") }, minLookupInterval, "[192.0.2.1 2001:db8::1] <nil>", 2, 1},
			{"the TTL has not ended", follow, time.Minute - time.Second, "[192.0.2.1 2001:db8::1] <nil>", 0, 0},
			{"the TTL ends", func() {}, time.Second, "[192.0.2.1 2001:db8::1] <nil>", 2, 0},
			{"the host moves", func() { answer("192.0.2.2", "2001:db8::2") }, time.Minute, "[192.0.2.2 2001:db8::2] <nil>", 2, 1},
			{"one family fails", func() { w.failing = map[uint16]bool{dns.TypeA: true} }, time.Minute, "[192.0.2.2 2001:db8::2] <nil>", 2, 0},
			{"one zone goes", drop("a"), 0, "[192.0.2.2 2001:db8::2] <nil>", 0, 0},
			{"the host is deleted", func() { clear(w.failing); clear(w.replies) }, minLookupInterval, "[] it has no address", 2, 1},
			{"the resolver is replaced", table.Refresh, 0, "[] it has no address", 2, 0},
			{"the last zone goes", drop("b"), time.Hour, "[] <nil>", 0, 0},
		} {
			w.Lock()
			w.queries = 0
			w.changes = 0
			step.do()
			w.Unlock()
			synctest.Sleep(step.wait)
			found := table.Get("ns")
			if got := fmt.Sprint(found.addrs, " ", found.err); got != step.want || w.queries != step.queries || w.changes != step.changes {
				t.Errorf("%s: got %q after %d queries and %d changes, want %q after %d and %d",
					step.what, got, w.queries, w.changes, step.want, step.queries, step.changes)
			}
		}
	})
}
