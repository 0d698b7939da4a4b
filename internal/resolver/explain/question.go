package explain

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
	"geodns/internal/dns/dnsclient"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// Query is a parsed, valid query.
type Query struct {
	// LookedUp, if not nil, returns when an ALIAS target was last confirmed, and its last error. ok is
	// false if this server does not look it up.
	LookedUp func(host wire.Domain) (confirmed time.Time, failure string, ok bool)

	Name   []byte // wire form
	Type   wire.Type
	Client netip.Addr
	ECS    netip.Prefix // zero if absent
	// Sample is set if Client stands for every client that the zone's query-allow admits.
	Sample bool
	// Failure, if set, returns why the last probe of a verdict slot failed, or "".
	Failure func(slot uint32) string
	// NeverPassed, if set, says why a verdict slot counts as live although its probes fail, or returns "".
	NeverPassed func(slot uint32) string
	// Flaky, if set, describes the scattered failures of a verdict slot, or returns "" if it is steady.
	Flaky func(slot uint32) string
	// Vote, if set, describes the fleet's vote on a verdict slot, or returns "" if it is not voted on.
	Vote func(slot uint32) (text string, disputed bool)
	// Unavailable, if set, returns why a configured zone is not served, or "".
	Unavailable func(apex wire.Domain) string
}

// ParseQuestion parses the parameters of a request. draw is the random value for steering, which is
// generated if q has none.
func ParseQuestion(q control.Question) (asked Query, draw uint64, err error) {
	asked, err = Parse(q.Name, q.Type, q.Client, q.ECS)
	if err != nil {
		return asked, 0, err
	}
	if q.Draw == "" {
		return asked, rand.Uint64(), nil
	}
	draw, err = ParseDraw(q.Draw)
	return asked, draw, err
}

// Parse builds a Query from user input. ecs may be a prefix, an address or empty. Errors identify
// the invalid argument and suggest a fix.
func Parse(name, typ, client, ecs string) (a Query, err error) {
	if a.Name, err = zonefile.ParseName(name, []byte{0}); err != nil {
		return a, fmt.Errorf("%q is not a valid domain name: %w", name, err)
	}
	if a.Type, err = zonefile.ParseType(typ); err != nil {
		return a, err
	}
	switch a.Type {
	case wire.TypeAXFR, wire.TypeIXFR:
		return a, errors.New(typ + " is a zone transfer and cannot be explained; use a record type")
	case wire.TypeOPT, wire.TypeTSIG:
		return a, errors.New(typ + " is not a valid query type; use a record type")
	}
	if client == "" {
		return a, errors.New("--client is missing: specify the address of the querying resolver")
	}
	if a.Client, err = netip.ParseAddr(client); err != nil || a.Client.Zone() != "" {
		err = fmt.Errorf("client %q is not a valid IP address (examples: 192.0.2.1, 2001:db8::1)", client)
		return a, humanize.Advised{Err: err, Remedy: "use --ecs for a prefix"}
	}
	a.Client = a.Client.Unmap()
	if ecs == "" {
		return a, nil
	}
	a.ECS, err = parsePrefix(ecs)
	return a, err
}

// parsePrefix parses a client subnet. Like dig +subnet, it accepts a bare address.
func parsePrefix(text string) (netip.Prefix, error) {
	if p, err := netip.ParsePrefix(text); err == nil && !p.Addr().Is4In6() {
		return p.Masked(), nil
	}
	if a, err := netip.ParseAddr(text); err == nil && a.Zone() == "" {
		a = a.Unmap()
		return netip.PrefixFrom(a, a.BitLen()), nil
	}
	return netip.Prefix{},
		fmt.Errorf("client subnet %q is not a valid prefix; use CIDR notation, such as 192.0.2.0/24 or 2001:db8::/56", text)
}

// ParseDraw parses a random seed in hexadecimal, as shown in a Report, or in decimal.
func ParseDraw(text string) (uint64, error) {
	n, err := strconv.ParseUint(text, 0, 64)
	if err != nil {
		return 0, fmt.Errorf("--draw %q is not a 64-bit number; copy it from an earlier report (example: 0x0123456789abcdef)", text)
	}
	return n, nil
}

// strings formats the query for the Report.
func (a *Query) strings() Question {
	q := Question{Name: wire.NameString(a.Name), Type: wire.TypeString(a.Type), Client: a.Client.String()}
	if a.ECS.IsValid() {
		q.ECS = a.ECS.String()
	}
	return q
}

// payload is the advertised UDP payload size in octets. Most resolvers use this value
// (dnsflagday.net/2020).
const payload = 1232

// message returns the query in wire form.
func (a *Query) message() ([]byte, error) {
	m := new(dns.Msg)
	m.Question = []dns.Question{{Name: ".", Qtype: a.Type, Qclass: wire.ClassIN}}
	m.SetEdns0(payload, false)
	if a.ECS.IsValid() {
		m.IsEdns0().Option = []dns.EDNS0{dnsclient.Subnet(a.ECS)}
	}
	msg, err := m.Pack()
	if err != nil {
		return nil, err
	}
	// Splice in the wire-form name to avoid parsing it again.
	return slices.Concat(msg[:wire.HeaderLen], a.Name, msg[wire.HeaderLen+1:]), nil
}
