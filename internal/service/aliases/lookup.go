package aliases

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/dnsclient"
	"geodns/internal/service/settings"
)

// queryAttempts limits the attempts at each resolver.
const queryAttempts = 2

// Reply is what a resolver says about the addresses of one family. Without any, the host has none.
type Reply struct {
	Addrs []netip.Addr
	// TTL is the lowest on the way to the addresses, or how long their absence may be cached.
	TTL      time.Duration
	NXDomain bool
}

// Asker returns an Options.Ask that uses the resolver of the configuration in force.
func Asker(s *settings.Current) func(ctx context.Context, host string, t uint16) (Reply, error) {
	return func(ctx context.Context, host string, t uint16) (Reply, error) {
		return ask(ctx, s.Config().ProbeResolver, host, t)
	}
}

// ask queries a resolver for a host's A or AAAA records. The zero address selects the system's resolvers.
// The standard library's resolver is not used, because it hides the TTL and reads /etc/hosts.
func ask(ctx context.Context, resolver netip.AddrPort, host string, t uint16) (r Reply, err error) {
	servers, err := dnsclient.Resolvers(resolver, dnsclient.ResolvConf)
	if err != nil {
		return r, err
	}
	query := new(dns.Msg).SetQuestion(host, t).SetEdns0(dnsclient.UDPSize, false)
	for range queryAttempts {
		lost := false
		for _, server := range servers {
			var response *dns.Msg
			if response, err = (dnsclient.Client{}).Exchange(ctx, server, query); err != nil {
				lost = true
			} else if r, err = readReply(response, host, t); err == nil {
				r.Addrs = withoutDNS64(ctx, server, r.Addrs)
				return r, nil
			}
			err = fmt.Errorf("resolver %s: %w", server, err)
		}
		if !lost || ctx.Err() != nil {
			break
		}
	}
	return Reply{}, err
}

// readReply follows the CNAMEs in a response from host to its addresses.
func readReply(m *dns.Msg, host string, t uint16) (r Reply, err error) {
	sameQuestion := len(m.Question) == 1 && m.Question[0].Qtype == t && strings.EqualFold(m.Question[0].Name, host)
	switch {
	case m.Rcode != dns.RcodeSuccess && m.Rcode != dns.RcodeNameError:
		return r, errors.New(dns.RcodeToString[m.Rcode])
	case !m.Response || m.Truncated || !sameQuestion:
		return r, errors.New("the response does not match the query")
	}
	name, ttl := host, uint32(maxTTL)
	for range m.Answer { // a chain is no longer than the section
		at := slices.IndexFunc(m.Answer, func(rr dns.RR) bool {
			return rr.Header().Rrtype == dns.TypeCNAME && strings.EqualFold(rr.Header().Name, name)
		})
		if at < 0 {
			break
		}
		if cname, ok := m.Answer[at].(*dns.CNAME); ok {
			name, ttl = cname.Target, min(ttl, cname.Hdr.Ttl)
		}
	}
	for _, rr := range m.Answer {
		if a := addressOf(rr); a.IsValid() && rr.Header().Rrtype == t && strings.EqualFold(rr.Header().Name, name) {
			r.Addrs, ttl = append(r.Addrs, a), min(ttl, rr.Header().Ttl)
		}
	}
	denied := false
	for _, rr := range m.Ns {
		if soa, ok := rr.(*dns.SOA); ok && r.Addrs == nil { // RFC 2308 5
			denied, ttl = true, min(ttl, soa.Hdr.Ttl, soa.Minttl)
		}
	}
	if r.Addrs == nil && !denied {
		// A referral, or a CNAME that was not followed, says nothing about the addresses.
		if !m.RecursionAvailable && (!m.Authoritative || name != host) {
			return Reply{}, errors.New("recursion is not available")
		}
		ttl = 0
	}
	r.TTL, r.NXDomain = time.Duration(ttl)*time.Second, m.Rcode == dns.RcodeNameError
	return r, nil
}

func addressOf(rr dns.RR) (a netip.Addr) {
	switch rr := rr.(type) {
	case *dns.A:
		a, _ = netip.AddrFromSlice(rr.A.To4())
	case *dns.AAAA:
		if a, _ = netip.AddrFromSlice(rr.AAAA); a.Is4In6() {
			return netip.Addr{} // not usable as an IPv6 address (RFC 4291 2.5.5.2)
		}
	}
	return a
}
