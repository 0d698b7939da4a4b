package review

import (
	"fmt"
	"slices"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/analyze/forecast"
	"geodns/internal/dns/dnsclient"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// Server asks a running name server. It uses TCP, which rate limiting leaves alone.
type Server struct {
	// Addr is the server's host and port.
	Addr string

	conn *dns.Conn
	err  error // the first failure; no more queries are sent after it
}

const (
	serverTimeout = 10 * time.Second
	// samples is the number of queries for a question whose responses differ.
	samples = 8
)

// Close closes the connection, if there is one.
func (s *Server) Close() {
	if s.conn != nil {
		_ = s.conn.Close()
		s.conn = nil
	}
}

// ask returns what the server answers a client. m supplies the sites and nodes of the records.
func (s *Server) ask(m *forecast.Model, q forecast.Question, c *forecast.Client) forecast.Answer {
	return forecast.Follow(q, func(q forecast.Question) forecast.Answer {
		files, got := m.Resolve(q, c), forecast.Answer{}
		members, n := files.Choice.Members, 1
		if slices.ContainsFunc(files.Records, func(r forecast.Record) bool { return r.Maybe }) {
			n = samples
		}
		for range n {
			for _, r := range s.query(m, q, c, members).Records {
				if !slices.ContainsFunc(got.Records, func(o forecast.Record) bool { return o.Data == r.Data }) {
					got.Records = append(got.Records, r)
				}
			}
		}
		got.Steered, got.Sampled = files.Steered, true
		return got
	})
}

// query returns the first RRset of one response.
func (s *Server) query(m *forecast.Model, q forecast.Question, c *forecast.Client, members []steer.Member) (a forecast.Answer) {
	msg := new(dns.Msg).SetQuestion(wire.NameString([]byte(q.Name)), q.Type).SetEdns0(dns.DefaultMsgSize, false)
	msg.RecursionDesired = false
	msg.IsEdns0().Option = []dns.EDNS0{dnsclient.Subnet(c.Prefix)}
	res := s.Exchange(msg)
	if res == nil {
		return forecast.Failed(forecast.Refused)
	}

	for _, rr := range res.Answer {
		h := rr.Header()
		relevantType := h.Rrtype == q.Type || h.Rrtype == wire.TypeCNAME
		if !relevantType || dns.CanonicalName(h.Name) != dns.CanonicalName(msg.Question[0].Name) {
			continue
		}
		data, ok := DataOf(rr)
		if !ok {
			s.err = fmt.Errorf("%s sent an invalid record for %s", s.Addr, q)
			return forecast.Failed(forecast.Refused)
		}
		r := forecast.Describe(m.ZoneOf(q.Name), h.Rrtype, data, nil)
		if i := slices.IndexFunc(members, func(x steer.Member) bool { return x.Name() == r.Data || x.Name() == r.Host }); i >= 0 {
			r = forecast.Describe(m.ZoneOf(q.Name), h.Rrtype, data, &members[i])
		} else if outside, ok := m.Outside(q, data, members); ok && h.Rrtype == q.Type {
			r = outside
		}
		a.Records = append(a.Records, r)
	}
	switch {
	case a.Records != nil:
		return a
	case res.Rcode != dns.RcodeSuccess:
		return forecast.Failed(dns.RcodeToString[res.Rcode])
	case !res.Authoritative:
		return forecast.Failed(forecast.Referral)
	}
	return forecast.Failed(forecast.NoData)
}

// DataOf returns the RDATA of a received record, and reports whether it is valid.
func DataOf(rr dns.RR) (data []byte, ok bool) {
	h := rr.Header()
	buffer := make([]byte, dns.Len(rr)+1)
	end, err := dns.PackRR(rr, buffer, 0, nil, false)
	data = buffer[end-min(end, int(h.Rdlength)) : end]
	return data, err == nil && wire.CheckData(h.Rrtype, data) == ""
}

// Exchange sends a query, and reconnects once, because servers close connections after a while.
// It returns nil from the first failure on.
func (s *Server) Exchange(msg *dns.Msg) (res *dns.Msg) {
	if s.err != nil {
		return nil
	}
	client := dns.Client{Net: "tcp", Timeout: serverTimeout}
	var err error
	for range 2 {
		if s.conn == nil {
			if s.conn, err = client.Dial(s.Addr); err != nil {
				break
			}
		}
		if res, _, err = client.ExchangeWithConn(msg, s.conn); err == nil {
			return res
		}
		s.Close()
	}
	s.err = fmt.Errorf("no response from %s: %w; check the address, and that the server accepts TCP", s.Addr, err)
	return nil
}
