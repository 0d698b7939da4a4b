package probe

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/dnsclient"
)

// maxStray is how many unrelated datagrams a probe tolerates.
const maxStray = 1000

// DNS sends a query and checks the response.
func (r *attempt) DNS() (string, error) {
	q, wire, err := r.question()
	if err != nil {
		return "", err
	}
	if r.c.TCP {
		return r.dnsTCP(q, wire)
	}
	in, err := r.dnsUDP(q, wire)
	if err != nil {
		return "", err
	}
	if r.anyAnswer {
		return "answered " + rcodeName(in.Rcode), nil
	}
	// RFC 6891 6.2.2, 7: resolvers retry without EDNS if the server does not know it.
	if in.Rcode == dns.RcodeFormatError && in.IsEdns0() == nil {
		q.Extra = nil
		wire, _ = q.Pack() // it has been packed before
		if in, err = r.dnsUDP(q, wire); err != nil {
			return "", err
		}
	}
	// RFC 2181 9: retry over TCP if the response is truncated, and the check compares its answers.
	if in.Truncated && len(r.c.Answers) > 0 {
		return r.dnsTCP(q, wire)
	}
	return r.compare(in)
}

func (r *attempt) question() (*dns.Msg, []byte, error) {
	name, _, err := dns.UnpackDomainName([]byte(r.c.Name), 0)
	if err != nil {
		return nil, nil, local("invalid query name: %v", err)
	}
	q := new(dns.Msg)
	// RD is set: a resolver needs it, and an authoritative server may ignore it
	// (RFC 1034 4.3.1). The ID is random (RFC 5452 9.2), as is the port.
	q.SetQuestion(name, uint16(r.c.QType))
	q.SetEdns0(dnsclient.UDPSize, false)
	wire, err := q.Pack()
	if err != nil {
		return nil, nil, local("internal error: cannot build the query: %v", err)
	}
	return q, wire, nil
}

func (r *attempt) dnsUDP(q *dns.Msg, wire []byte) (*dns.Msg, error) {
	d := net.Dialer{Control: r.t.Guard.Control}
	if r.t.Source.IsValid() {
		d.LocalAddr = net.UDPAddrFromAddrPort(netip.AddrPortFrom(r.t.Source, 0))
	}
	c, err := d.DialContext(r.ctx, "udp", r.addrPort().String())
	if err != nil {
		return nil, r.failed("sending the query", err)
	}
	defer c.Close()
	stop := context.AfterFunc(r.ctx, func() { c.SetDeadline(time.Unix(1, 0)) }) // a past deadline interrupts the read
	defer stop()
	if _, err := c.Write(wire); err != nil {
		return nil, r.failed("sending the query", err)
	}
	buf := make([]byte, dnsclient.UDPSize+1)
	for range maxStray {
		n, err := read(c.(*net.UDPConn), buf)
		if err != nil {
			return nil, r.failed("waiting for the response", err)
		}
		// RFC 5452 9.1: ignore other IDs, so that a spoofed datagram can't end the wait.
		const headerSize = 12
		if n < headerSize || binary.BigEndian.Uint16(buf) != q.Id {
			continue
		}
		r.res.Replied = true
		return unpack(q, buf[:n])
	}
	return nil, fmt.Errorf("received %d datagrams that do not match the query", maxStray)
}

func (r *attempt) dnsTCP(q *dns.Msg, wire []byte) (string, error) {
	c, err := r.dial(budgetDialog + 2)
	if err != nil {
		return "", err
	}
	dc := &dns.Conn{Conn: c}
	if _, err := dc.Write(wire); err != nil {
		return "", r.failed("sending the query", err)
	}
	data, err := dc.ReadMsgHeader(nil)
	if err != nil && !errors.Is(err, dns.ErrShortRead) {
		return "", r.failed("waiting for the response", err)
	}
	in, err := unpack(q, data)
	if err != nil {
		return "", err
	}
	return r.compare(in)
}

// unpack parses a response and verifies that it matches q.
func unpack(q *dns.Msg, data []byte) (*dns.Msg, error) {
	in := new(dns.Msg)
	if err := in.Unpack(data); err != nil {
		return nil, fmt.Errorf("the response is not a valid DNS message: %w", err)
	}
	switch {
	case in.Id != q.Id:
		return nil, errors.New("the response ID does not match the query")
	case !in.Response:
		return nil, errors.New("the response is missing the QR bit")
	// Error responses may omit the question.
	case len(in.Question) == 0 && in.Rcode != dns.RcodeSuccess:
	case len(in.Question) != 1 || in.Question[0].Qtype != q.Question[0].Qtype ||
		!strings.EqualFold(in.Question[0].Name, q.Question[0].Name):
		return nil, errors.New("the response is for a different question")
	}
	return in, nil
}

// compare verifies that the response meets the check's expectations.
func (r *attempt) compare(in *dns.Msg) (string, error) {
	got := rcodeName(in.Rcode)
	switch {
	case in.Rcode != int(r.c.Rcode):
		return "", fmt.Errorf("answered %s", got)
	// Treat a referral or an empty answer as a failure, since the name is expected to have records.
	case in.Rcode == dns.RcodeSuccess && len(in.Answer) == 0 && !in.Truncated:
		return "", errors.New("answered NOERROR with no records")
	}
	for _, want := range r.c.Answers {
		if !slices.ContainsFunc(in.Answer, r.matches(want)) {
			return "", fmt.Errorf("answered %s without the expected record %q", got, want)
		}
	}
	return fmt.Sprintf("answered %s, %d records", got, len(in.Answer)), nil
}

func rcodeName(rcode int) string {
	return cmp.Or(dns.RcodeToString[rcode], fmt.Sprint("RCODE ", rcode))
}

// matches returns a predicate that compares a record's data with text.
func (r *attempt) matches(text string) func(dns.RR) bool {
	qtype := uint16(r.c.QType)
	want, err := dns.NewRR(". 0 IN " + dns.Type(qtype).String() + " " + text)
	if err != nil || want == nil {
		return func(rr dns.RR) bool { return rr.Header().Rrtype == qtype && data(rr) == text }
	}
	return func(rr dns.RR) bool {
		h := rr.Header()
		*want.Header() = *h
		return h.Rrtype == qtype && dns.IsDuplicate(want, rr)
	}
}

// data returns a record's data in presentation format.
func data(rr dns.RR) string { return strings.TrimPrefix(rr.String(), rr.Header().String()) }
