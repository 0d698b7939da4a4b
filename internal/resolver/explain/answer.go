package explain

import (
	"fmt"
	"strings"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
)

// decode parses a response as a client would.
func decode(msg []byte) (Answer, error) {
	m := new(dns.Msg)
	if err := m.Unpack(msg); err != nil {
		return Answer{}, fmt.Errorf("internal error: cannot parse the generated response: %w", err)
	}
	a := Answer{
		Rcode: dns.RcodeToString[m.Rcode], AA: m.Authoritative, Truncated: m.Truncated, Octets: len(msg),
		Answer: records(m.Answer), Authority: records(m.Ns), Additional: records(m.Extra),
	}
	if o := m.IsEdns0(); o != nil {
		for _, x := range o.Option {
			if e, ok := x.(*dns.EDNS0_EDE); ok {
				a.Error = strings.TrimSuffix(fmt.Sprintf("%d (%s): %s", e.InfoCode,
					dns.ExtendedErrorCodeToString[e.InfoCode], e.ExtraText), ": ")
			}
		}
	}
	return a, nil
}

func records(list []dns.RR) []RR {
	out := []RR{}
	for _, rr := range list {
		h := rr.Header()
		if h.Rrtype == dns.TypeOPT {
			continue
		}
		out = append(out, RR{
			Name: h.Name, TTL: h.Ttl, Type: wire.TypeString(h.Rrtype),
			Data: strings.TrimPrefix(rr.String(), h.String()),
		})
	}
	return out
}
