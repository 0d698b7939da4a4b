package differential

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

const clientCookie = "0102030405060708"

// query is a question with its EDNS parameters. A size of 0 disables EDNS.
type query struct {
	name       string
	typ, size  uint16
	do, cookie bool
}

// limit returns the size of the largest UDP response.
func (q query) limit() int { return min(max(int(q.size), 512), 1232) }

func (q query) pack(id int) ([]byte, error) {
	m := &dns.Msg{MsgHdr: dns.MsgHdr{Id: uint16(id)}, Question: []dns.Question{{Name: q.name, Qtype: q.typ, Qclass: dns.ClassINET}}}
	if q.size > 0 {
		m.SetEdns0(q.size, q.do)
		if q.cookie {
			m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: clientCookie}}
		}
	}
	return m.Pack()
}

// record is a record with uncompressed names in lower case.
type record struct {
	name       string
	typ, class uint16
	ttl        uint32
	target     string // the names in the RDATA
	data       string // the rest of the RDATA
}

// is reports whether a record has one of the types, or is a signature for one.
func (r record) is(types ...uint16) bool { return slices.Contains(types, r.covered()) }

func (r record) covered() uint16 {
	if r.typ == dns.TypeRRSIG {
		return uint16(r.data[0])<<8 | uint16(r.data[1])
	}
	return r.typ
}

type section []record

func (s section) has(types ...uint16) bool {
	return slices.ContainsFunc(s, func(r record) bool { return r.is(types...) })
}

func (s section) contains(r record) bool { return slices.Contains(s, r) }

func (s section) where(match func(record) bool) (found section) {
	for _, r := range s {
		if match(r) {
			found = append(found, r)
		}
	}
	return found
}

func (s section) of(t uint16) section { return s.where(func(r record) bool { return r.typ == t }) }

// drop removes the matching records and reports whether there were any. Copies are not affected.
func (s *section) drop(match func(record) bool) bool {
	if !slices.ContainsFunc(*s, match) {
		return false
	}
	*s = slices.DeleteFunc(slices.Clone(*s), match)
	return true
}

// equal compares two sections, ignoring order.
func (s section) equal(other section) bool {
	return len(s) == len(other) && (slices.Equal(s, other) || slices.Equal(s.sorted(), other.sorted()))
}

func (s section) sorted() section {
	s = slices.Clone(s)
	slices.SortFunc(s, func(a, b record) int {
		return cmp.Or(cmp.Compare(a.typ, b.typ), strings.Compare(a.name, b.name), strings.Compare(a.target, b.target), strings.Compare(a.data, b.data))
	})
	return s
}

// Header flags.
const (
	flagAA = 0x400
	flagTC = 0x200
	flagAD = 0x20
)

// response is a parsed response. Unlike a dns.Msg, it is cheap to compare.
type response struct {
	raw                           []byte
	question                      string
	flags, rcode                  int
	answer, authority, additional section
	opt                           record
	// needed is the length up to the last record that must not be omitted, without the OPT.
	needed int
}

// requiredGlue reports whether an additional record is in-domain glue (RFC 9471 3.1).
func (m *response) requiredGlue(r record) bool {
	return slices.ContainsFunc(m.authority, func(ns record) bool {
		return ns.typ == dns.TypeNS && ns.target == r.name && dns.IsSubDomain(ns.name, r.name)
	})
}

func parse(raw []byte) (m response, err error) {
	_, at, err := dns.UnpackDomainName(raw, 12)
	if at += 4; err != nil || at > len(raw) {
		return m, errors.New("no question")
	}
	m = response{raw: raw, question: string(raw[12:at]), flags: int(binary.BigEndian.Uint16(raw[2:]) &^ 15), rcode: int(raw[3] & 15)}
	for i, s := range []*section{&m.answer, &m.authority, &m.additional} {
		*s = make(section, 0, binary.BigEndian.Uint16(raw[6+2*i:]))
		for range cap(*s) {
			var r record
			if r, at, err = parseRecord(raw, at); err != nil {
				return m, err
			}
			if s == &m.additional && r.typ == dns.TypeOPT && m.opt.typ == 0 {
				m.opt = r
				continue
			}
			if *s = append(*s, r); s != &m.additional || m.requiredGlue(r) {
				m.needed = at
			}
		}
	}
	if at != len(raw) {
		return m, errors.New("octets after the last record")
	}
	return m, nil
}

func parseRecord(raw []byte, at int) (r record, end int, err error) {
	name, at, err := dns.UnpackDomainName(raw, at)
	if err != nil || at+10 > len(raw) {
		return r, 0, errors.New("invalid record header")
	}
	be := binary.BigEndian
	r = record{name: strings.ToLower(name), typ: be.Uint16(raw[at:]), class: be.Uint16(raw[at+2:]), ttl: be.Uint32(raw[at+4:])}
	at, end = at+10, at+10+int(be.Uint16(raw[at+8:]))
	offset, names := namesIn(r.typ)
	if end > len(raw) || at+offset > end {
		return r, 0, errors.New("invalid RDATA length")
	}
	rest := at + offset
	for range names {
		if name, rest, err = dns.UnpackDomainName(raw[:end], rest); err != nil {
			return r, 0, err
		}
		r.target += strings.ToLower(name)
	}
	r.data = string(raw[at:at+offset]) + string(raw[rest:end])
	return r, end, nil
}

// namesIn locates the names in RDATA that a server may compress or convert to lower case.
func namesIn(t uint16) (offset, count int) {
	switch t {
	case dns.TypeNS, dns.TypeCNAME, dns.TypePTR, dns.TypeDNAME, dns.TypeMB, dns.TypeMG, dns.TypeMR:
		return 0, 1
	case dns.TypeSOA, dns.TypeMINFO:
		return 0, 2
	case dns.TypeMX, dns.TypeSVCB, dns.TypeHTTPS:
		return 2, 1
	case dns.TypeSRV:
		return 6, 1
	}
	return 0, 0
}

// ask sends the queries over "tcp" or "udp", several at a time, and returns the responses in order.
// A response that equals its counterpart in known is not parsed again.
func ask(s *harness.Server, network string, queries []query, known ...response) ([]response, error) {
	conn, err := net.Dial(network, s.Addr())
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	// The window is small enough for the sockets' buffers.
	window := map[string]int{"tcp": 200, "udp": 16}[network]
	in, responses := bufio.NewReaderSize(conn, 1<<16), make([]response, len(queries))
	for first := 0; first < len(queries); first += window {
		part := queries[first:min(first+window, len(queries))]
		if err := errors.Join(conn.SetDeadline(time.Now().Add(harness.Patience)), send(conn, network, first, part)); err != nil {
			return nil, err
		}
		for range part {
			if err := receive(in, network, responses, known); err != nil {
				i := slices.IndexFunc(responses, func(m response) bool { return m.raw == nil })
				return nil, fmt.Errorf("%s over %s, waiting for %+v: %w", s.Target.Kind, network, queries[i], err)
			}
		}
	}
	return responses, nil
}

func send(conn net.Conn, network string, firstID int, queries []query) (err error) {
	var stream []byte
	for i, q := range queries {
		raw, err := q.pack(firstID + i)
		if err != nil {
			return err
		}
		if network == "tcp" {
			stream = append(binary.BigEndian.AppendUint16(stream, uint16(len(raw))), raw...)
		} else if _, err := conn.Write(raw); err != nil {
			return err
		}
	}
	if stream != nil {
		_, err = conn.Write(stream)
	}
	return err
}

// receive reads one response and stores it under its ID.
func receive(in *bufio.Reader, network string, responses, known []response) error {
	head, err := in.Peek(2)
	if err != nil {
		return err
	}
	length := in.Buffered()
	if network == "tcp" {
		length = int(binary.BigEndian.Uint16(head))
		_, _ = in.Discard(2)
	}
	raw := make([]byte, length)
	if _, err := io.ReadFull(in, raw); err != nil {
		return err
	}
	id := int(binary.BigEndian.Uint16(raw))
	if id >= len(responses) || responses[id].raw != nil {
		return fmt.Errorf("unexpected ID %d", id)
	}
	m := response{}
	if id < len(known) && bytes.Equal(raw, known[id].raw) {
		m = known[id]
	} else if m, err = parse(raw); err != nil {
		return fmt.Errorf("%w in %x", err, raw)
	}
	responses[id] = m
	return nil
}
