package monitor

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// lookupTimeout leaves time for a second name server in resolv.conf, after the first one's 5 s.
const lookupTimeout = 7 * time.Second

// grace is how long the queries for IPv4 and IPv6 may take once the other family has given addresses.
// Clients do not wait for a lost query either (RFC 8305 3). IPv4 gets longer, since more clients need it.
var grace = [2]time.Duration{time.Second, 250 * time.Millisecond}

// Hosts looks up the nodes that are host names. It is safe for concurrent use.
type Hosts struct {
	served   *snapshot.Current
	resolver atomic.Pointer[net.Resolver]
	dial     func(ctx context.Context, network, address string) (net.Conn, error)
	// worked is when the latest look-up began that the resolver answered, in Unix nanoseconds.
	worked atomic.Int64
}

// NewHosts returns a Hosts that searches the served zones first, and then asks a resolver.
func NewHosts(served *snapshot.Current, resolver netip.AddrPort) *Hosts {
	h := &Hosts{served: served, dial: new(net.Dialer).DialContext}
	h.SetResolver(resolver)
	return h
}

// asked is the context key of a flag that is set if a look-up needs the resolver, and not just /etc/hosts.
type asked struct{}

// SetResolver replaces the resolver. The zero address selects the system's.
func (h *Hosts) SetResolver(at netip.AddrPort) {
	h.resolver.Store(&net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if flag, ok := ctx.Value(asked{}).(*atomic.Bool); ok {
			flag.Store(true)
		}
		if at.IsValid() {
			address = at.String()
		}
		return h.dial(ctx, network, address)
	}})
}

// errNotLoaded is a local failure: a resolver may not know an internal zone, and NXDOMAIN would mark the host down.
var errNotLoaded = errors.New("its zone is not loaded on this server")

// lookup returns a host's IPv4 and IPv6 addresses. Without any, a nil error means that it has none.
func (h *Hosts) lookup(ctx context.Context, host string) (found [2][]netip.Addr, err error) {
	name, _ := zonefile.ParseName(host, []byte{0})
	found, external, loaded := h.served.Load().HostAddresses(name)
	switch {
	case !loaded:
		return found, errNotLoaded
	case external == "": // the served zones have the whole answer
		return found, nil
	}
	return h.askResolver(ctx, external)
}

// Serves reports whether the served zones give an address to a host. It asks no resolver.
func (h *Hosts) Serves(host string, a netip.Addr) bool {
	name, _ := zonefile.ParseName(host+".", []byte{0})
	found, _, _ := h.served.Load().HostAddresses(name)
	return slices.Contains(found[steer.FamilyOfAddr(a)], a)
}

// askResolver looks up a host outside the served zones.
func (h *Hosts) askResolver(ctx context.Context, host string) (found [2][]netip.Addr, err error) {
	var resolverAsked atomic.Bool
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, asked{}, &resolverAsked), lookupTimeout)
	defer cancel()
	// A combined look-up would not tell "no IPv6 address" from "the query for IPv4 failed".
	var errs [2]error
	done := make(chan int)
	for family, network := range []string{"ip4", "ip6"} {
		go func() {
			found[family], errs[family] = h.resolver.Load().LookupNetIP(ctx, network, host)
			done <- family
		}()
	}
	if first := <-done; len(found[first]) > 0 {
		other := 1 - first
		timer := time.AfterFunc(grace[other], cancel)
		defer timer.Stop()
	}
	<-done
	for _, e := range errs {
		if dnsErr, ok := errors.AsType[*net.DNSError](e); ok && !dnsErr.IsNotFound {
			err = errors.New(dnsErr.Err) // the whole text names the system's resolver, even if another was asked
		}
	}
	answered := err == nil || len(found[0])+len(found[1]) > 0
	if answered && resolverAsked.Load() {
		h.worked.Store(began.UnixNano())
	}
	return found, err
}
