// Package outboundquery asks the rest of the DNS about this server's zones: the resolver, parents and other name servers.
// It keeps no state. Packages keymgr and delegation decide what to ask, and what the answers mean.
package outboundquery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/dnsclient"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/settings"
)

const (
	// Timeout limits the wait for one server.
	Timeout     = 3 * time.Second
	resendAfter = time.Second
	// MaxServers and MaxAddrs limit the queries that a zone's NS records can cause in one round.
	MaxServers, MaxAddrs = 32, 4
)

// ErrNoAddress means that the resolver has answered, and the host has neither an IPv4 nor an IPv6 address.
var ErrNoAddress = errors.New("it has no address")

// Network sends queries. Tests replace it to run on a simulated clock.
type Network interface {
	Exchange(ctx context.Context, c dnsclient.Client, to netip.AddrPort, q *dns.Msg) (*dns.Msg, error)
}

type sockets struct{}

func (sockets) Exchange(ctx context.Context, c dnsclient.Client, to netip.AddrPort, q *dns.Msg) (*dns.Msg, error) {
	return c.Exchange(ctx, to, q)
}

// Asker sends queries as the settings allow.
type Asker struct {
	Settings *settings.Current
	Network  Network
	// Only, if set, takes the place of all resolvers.
	Only netip.AddrPort
	// AvoidsStub is for queries about top-level domains: see replaceStub.
	AvoidsStub bool
	// AwaitTurn, if set, is called before each query.
	AwaitTurn func(context.Context)
}

// NewAsker returns an Asker that uses real sockets.
func NewAsker(s *settings.Current) Asker { return Asker{Settings: s, Network: sockets{}} }

// Target is the kind of server that a query goes to.
type Target uint8

// The targets.
const (
	Recursive  Target = iota
	Unchecked         // a resolver, with the CD bit
	Guarded           // a name server, whose address may come from zone data
	GuardedTCP        // the same, without trying UDP first
	Trusted           // a name server whose address is configured
)

// Ask sends a query, and repeats it over TCP if the response is truncated. An error code other than NXDOMAIN is an error,
// which is returned with the response.
func (a Asker) Ask(ctx context.Context, to netip.AddrPort, name string, t uint16, kind Target) (r *dns.Msg, err error) {
	q := new(dns.Msg).SetQuestion(name, t).SetEdns0(dnsclient.UDPSize, true)
	c := dnsclient.Client{Timeout: Timeout, Resend: resendAfter, OnlyTCP: kind == GuardedTCP}
	q.RecursionDesired = kind == Recursive || kind == Unchecked
	q.CheckingDisabled = kind == Unchecked
	if !q.RecursionDesired {
		c.Source = a.Settings.SourceFor(to.Addr())
	}
	if kind == Guarded || kind == GuardedTCP {
		c.Control = a.Settings.GuardFor(to).Control
	}
	if a.AwaitTurn != nil {
		a.AwaitTurn(ctx)
	}
	r, err = a.Network.Exchange(ctx, c, to, q)
	if err == nil && r.Rcode != dns.RcodeSuccess && r.Rcode != dns.RcodeNameError {
		err = errors.New(dns.RcodeToString[r.Rcode])
	}
	return r, err
}

// Resolvers returns the configured resolver, or else the system's.
func (a Asker) Resolvers() ([]netip.AddrPort, error) {
	chosen := cmp.Or(a.Only, a.Settings.Config().DNSSEC.Resolver.Addr)
	list, err := dnsclient.Resolvers(chosen, dnsclient.ResolvConf)
	if a.AvoidsStub && !chosen.IsValid() {
		list = replaceStub(list, upstreamConf)
	}
	return list, err
}

// Resolve asks the resolvers until one answers.
func (a Asker) Resolve(ctx context.Context, name string, t uint16, kind Target) (r *dns.Msg, err error) {
	if a.Settings.Config().DNSSEC.Resolver.Off {
		return nil, errors.New("dnssec.resolver is off")
	}
	list, err := a.Resolvers()
	for _, to := range list {
		if r, err = a.Ask(ctx, to, name, t, kind); err == nil && !r.RecursionAvailable && !r.Authoritative {
			err = errors.New("it does not offer recursion")
		}
		if err == nil {
			return r, nil
		}
		err = fmt.Errorf("resolver %s: %w", to, err)
	}
	return nil, fmt.Errorf("%w; check dnssec.resolver", err)
}

// LookUp asks the resolver for a host's addresses.
func (a Asker) LookUp(ctx context.Context, host string) (addrs []netip.Addr, err error) {
	for _, t := range []uint16{dns.TypeA, dns.TypeAAAA} {
		r, err := a.Resolve(ctx, host, t, Recursive)
		if err != nil {
			return nil, err
		}
		for _, rr := range r.Answer {
			if addr, ok := AddressOf(rr); ok && rr.Header().Rrtype == t {
				addrs = append(addrs, addr)
			}
		}
	}
	if len(addrs) == 0 {
		return nil, ErrNoAddress
	}
	return addrs, nil
}

// AddressOf returns the address in an A or AAAA record.
func AddressOf(rr dns.RR) (addr netip.Addr, ok bool) {
	switch rr := rr.(type) {
	case *dns.A:
		addr, ok = netip.AddrFromSlice(rr.A)
	case *dns.AAAA:
		addr, ok = netip.AddrFromSlice(rr.AAAA)
	}
	return addr.Unmap(), ok
}

// AddressesIn returns the addresses that a zone has for a host, including glue.
func AddressesIn(z *zone.Zone, host []byte) (addrs []netip.Addr) {
	for data := range wire.Records(slices.Concat(z.Set(host, wire.TypeA).Records, z.Set(host, wire.TypeAAAA).Records)) {
		addr, _ := netip.AddrFromSlice(data)
		addrs = append(addrs, addr.Unmap())
	}
	return addrs
}

// NameServers returns the hosts in the NS records that some zones have for apex, in lower case and without duplicates.
func NameServers(apex wire.Domain, sources ...*zone.Zone) (hosts [][]byte) {
	for _, source := range sources {
		for data := range wire.Records(source.Set([]byte(apex), wire.TypeNS).Records) {
			host := wire.AppendLower(nil, data)
			if !slices.ContainsFunc(hosts, func(h []byte) bool { return bytes.Equal(h, host) }) {
				hosts = append(hosts, host)
			}
		}
	}
	return hosts
}
