package primary

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/due"
	"geodns/internal/dns/wire"
	"geodns/internal/service/aliases"
)

const (
	// A host is looked up when its TTL ends, within these bounds.
	minLookupInterval = 10 * time.Second
	maxLookupInterval = 5 * time.Minute
	// maxLookups limits the hosts that are looked up at once.
	maxLookups = 16
)

var errNoAddress = errors.New("it has no address")

// hostTable follows the addresses of name servers that can change without a new version of the zones that name
// them: those in other zones here, and those that a resolver knows. It is safe for concurrent use.
//
// Invariant: a host has one look-up at a time, however many zones name it, and a failed look-up removes no address.
type hostTable struct {
	hostSources
	loop due.Loop

	mu       sync.Mutex
	zones    map[wire.Domain][]string // the hosts of each zone, by apex
	hosts    map[string]*followedHost
	queue    due.Queue
	inFlight int
}

// hostSources connects a hostTable to the server.
type hostSources struct {
	// wanted returns the hosts that a zone needs now, in lower-case wire form. It is called with the table locked.
	wanted func(apex wire.Domain) []string
	// local returns a host's addresses from the zones here, or else the name to ask a resolver for.
	local func(host string) (addrs []netip.Addr, outside string)
	ask   func(ctx context.Context, name string, t uint16) (aliases.Reply, error)
	// changed is called after a look-up has given another result than the previous one.
	changed func()
}

type followedHost struct {
	name  string
	zones int // how many name it
	next  due.Item
	// stale is set if the look-up in flight began before Refresh.
	stale  bool
	result lookup
}

// lookup is what is known of a host. It is zero until the first look-up ends.
type lookup struct {
	addrs []netip.Addr
	err   error // why there are none
}

func newHostTable(sources hostSources) *hostTable {
	return &hostTable{hostSources: sources, loop: due.NewLoop(), zones: map[wire.Domain][]string{}, hosts: map[string]*followedHost{}}
}

// Follow adopts the hosts of a zone that is new, has changed or is gone.
func (t *hostTable) Follow(apex wire.Domain) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.zones[apex]
	now := t.wanted(apex)
	if slices.Equal(before, now) {
		return
	}
	for _, name := range now {
		if t.hosts[name] == nil {
			h := &followedHost{name: name}
			h.next.Value = h
			t.hosts[name] = h
			t.queue.Set(&h.next, time.Now())
			t.loop.Wake()
		}
		t.hosts[name].zones++
	}
	for _, name := range before {
		h := t.hosts[name]
		if h.zones--; h.zones == 0 {
			t.queue.Set(&h.next, time.Time{})
			delete(t.hosts, name)
		}
	}
	if len(now) == 0 {
		delete(t.zones, apex)
	} else {
		t.zones[apex] = now
	}
}

// Get returns the result of a host's last look-up. The caller must not change it.
func (t *hostTable) Get(host string) lookup {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.hosts[host]; h != nil {
		return h.result
	}
	return lookup{}
}

// Refresh looks all hosts up again now.
func (t *hostTable) Refresh() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, h := range t.hosts {
		if h.next.Scheduled() {
			t.queue.Set(&h.next, time.Now())
		} else {
			h.stale = true
		}
	}
	t.loop.Wake()
}

// Run looks up the hosts that are due, until ctx is done.
func (t *hostTable) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	t.loop.Run(ctx, func() time.Duration {
		t.mu.Lock()
		defer t.mu.Unlock()
		for t.inFlight < maxLookups {
			item := t.queue.Take(time.Now())
			if item == nil {
				return t.queue.Wait(time.Now())
			}
			t.inFlight++
			h := item.Value.(*followedHost)
			previous := h.result
			work.Go(func() {
				result, ttl := t.lookUp(ctx, h.name, previous.addrs)
				if t.finish(h, result, ttl) && ctx.Err() == nil {
					t.changed()
				}
			})
		}
		return due.MaxWait
	})
}

// finish records a look-up, schedules the next one, and reports whether the result has changed.
func (t *hostTable) finish(h *followedHost, result lookup, ttl time.Duration) (changed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.loop.Wake()
	t.inFlight--
	if h.zones == 0 {
		return false
	}
	wait := max(ttl, minLookupInterval)
	if h.stale {
		wait = 0
	}
	h.stale = false
	t.queue.Set(&h.next, time.Now().Add(wait))
	changed = !slices.Equal(result.addrs, h.result.addrs) || (result.err == nil) != (h.result.err == nil)
	h.result = result
	return changed
}

// lookUp returns a host's addresses, and for how long they hold. A family that fails keeps its previous ones.
func (t *hostTable) lookUp(ctx context.Context, host string, previous []netip.Addr) (result lookup, ttl time.Duration) {
	addrs, outside := t.local(host)
	if outside == "" {
		return lookup{addrs: addrs}, 0
	}
	ttl = maxLookupInterval
	var failure error
	for _, qtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
		reply, err := t.ask(ctx, outside, qtype)
		if err != nil {
			failure = cmp.Or(failure, err)
			otherFamily := func(a netip.Addr) bool { return a.Is4() != (qtype == dns.TypeA) }
			reply = aliases.Reply{Addrs: slices.DeleteFunc(slices.Clone(previous), otherFamily)}
		}
		result.addrs = append(result.addrs, reply.Addrs...)
		ttl = min(ttl, reply.TTL)
	}
	// Resolvers shuffle the records, which is no change.
	slices.SortFunc(result.addrs, netip.Addr.Compare)
	if len(result.addrs) == 0 {
		result.err = cmp.Or(failure, errNoAddress)
	}
	return result, ttl
}
