package cacheexpiry

import (
	"context"
	"errors"
	"net/netip"

	"github.com/miekg/dns"

	"geodns/internal/dns/dnsclient"
	"geodns/internal/dns/wire"
)

// Reply is what another name server answers for a name.
type Reply struct {
	Addrs   []netip.Addr
	Host    string // the target of a CNAME
	Records int    // of the queried type
	TTL     uint32
}

// Ask queries a name server as a resolver would for client, which may be zero.
func Ask(
	ctx context.Context, via dnsclient.Client, server netip.AddrPort, client netip.Addr, name string, t wire.Type,
) (r Reply, err error) {
	query := new(dns.Msg).SetQuestion(dns.Fqdn(name), uint16(t))
	query.RecursionDesired = false
	if client.IsValid() {
		subnet := dnsclient.Subnet(netip.PrefixFrom(client, client.BitLen()))
		query.SetEdns0(dnsclient.UDPSize, false).IsEdns0().Option = []dns.EDNS0{subnet}
	}
	m, err := via.Exchange(ctx, server, query)
	if err != nil {
		return r, err
	}
	if m.Rcode != dns.RcodeSuccess {
		return r, errors.New(dns.RcodeToString[m.Rcode])
	}
	if !m.Authoritative && len(m.Answer) == 0 { // as from the parent of a zone that is private there
		return r, errors.New("the response is a referral")
	}
	for _, rr := range m.Answer {
		if h := rr.Header(); h.Rrtype == uint16(t) {
			r.Records, r.TTL = r.Records+1, max(r.TTL, h.Ttl)
			if a, err := netip.ParseAddr(dns.Field(rr, 1)); err == nil {
				r.Addrs = append(r.Addrs, a)
			} else if alias, ok := rr.(*dns.CNAME); ok {
				r.Host = alias.Target
			}
		}
	}
	return r, nil
}
