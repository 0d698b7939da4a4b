package send

import (
	"encoding/binary"
	"fmt"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// stream is a response in progress. Streams are pooled.
type stream struct {
	m     message
	req   *Request
	write func(msg []byte) error
	now   func() time.Time
	soa   wire.RR // SOA of the version being sent
	view
	digests *digestCache
	// broken is set after a failed write; no more messages may follow.
	broken bool
	out    Outcome
}

func (t *stream) begin(req *Request, write func(msg []byte) error, now func() time.Time) {
	t.req = req
	t.write = write
	t.now = now
	t.broken = false
	t.out = Outcome{To: req.Zone.Serial()}
	t.soa = req.Zone.SOA()
	t.m.names.apex = req.Zone.Apex()
	t.next()
}

// optSize is the size of an empty OPT record, in octets (RFC 6891 6.1.2).
const optSize = 11

// options returns the RDATA of the OPT record.
func (t *stream) options() []byte {
	if !t.withDigest {
		return nil
	}
	digest := binary.BigEndian.AppendUint64(nil, uint64(t.req.Zone.Digest()))
	return wire.AppendRecord(binary.BigEndian.AppendUint16(nil, wire.OptionDigest), digest)
}

// udpPayload is the advertised UDP payload size, in octets.
const udpPayload = 1232

// withOPT reports whether the current message needs an OPT record. Only the first does, and only if
// the request had one (RFC 5936 2.2.5).
func (t *stream) withOPT() bool { return t.out.Messages == 0 && t.req.Query.EDNS.Present }

// next starts a message. Only the first includes the question, which is optional in the rest (RFC
// 5936 2.2.1).
func (t *stream) next() {
	most, reserve := t.req.MaxSize, 0
	switch {
	case most <= 0 && t.req.UDP:
		most = wire.MinUDPSize
	case most <= 0 || most > maxMessage:
		most = maxMessage
	}
	if t.withOPT() {
		reserve += optSize + len(t.options())
	}
	if t.req.Session != nil {
		reserve += t.req.Session.Size()
	}
	var question []byte
	if t.out.Messages == 0 {
		question = t.req.Message[wire.HeaderLen : wire.HeaderLen+t.req.Query.QuestionLen]
	}
	t.m.begin(question, most, reserve)
}

// add appends a record, starting a new message if necessary.
func (t *stream) add(owner []byte, typ wire.Type, ttl uint32, data []byte) error {
	if t.m.add(owner, typ, ttl, data) {
		t.out.Records++
		return nil
	}
	if t.m.records > 0 {
		if err := t.flush(); err != nil {
			return err
		}
		t.next()
		return t.add(owner, typ, ttl, data)
	}
	return fmt.Errorf("%s: the %s record (%d bytes) is too large for a DNS message; shorten the record",
		wire.NameString(owner), wire.TypeString(typ), len(data))
}

func (t *stream) record(rr *wire.RR) error { return t.add(rr.Owner, rr.Type, rr.TTL, rr.Data) }

// set appends a whole RRset.
func (t *stream) set(owner []byte, s *zone.RRset) error {
	for data := range wire.Records(s.Records) {
		if err := t.add(owner, s.Type, s.TTL, data); err != nil {
			return err
		}
	}
	return nil
}

// flush sends the current message.
func (t *stream) flush() error {
	b, req := t.m.buf, t.req
	copy(b[:2], req.Message)                 // the ID
	b[2] = req.Message[2]&0x01 | 0x80 | 0x04 // QR, AA (RFC 5936 2.2.1) and the request's RD
	b[3] = 0                                 // NOERROR
	if t.out.Messages == 0 {
		b[5] = byte(min(1, req.Query.QuestionLen))
	}
	binary.BigEndian.PutUint16(b[6:], uint16(t.m.records))
	if t.withOPT() {
		b = append(b, 0, 0, byte(wire.TypeOPT), byte(udpPayload>>8), byte(udpPayload&0xff), 0, 0, byte(dnssecOK(req)), 0)
		b = wire.AppendRecord(b, t.options())
		b[11] = 1
	}
	t.m.buf = b
	if req.Session != nil {
		signed, err := req.Session.Sign(b, t.now())
		if err != nil {
			t.broken = true
			return err
		}
		b = signed
	}
	if err := t.write(b); err != nil {
		t.broken = true
		return err
	}
	t.out.Messages++
	t.out.Octets += len(b)
	return nil
}

// dnssecOK returns the OPT flags octet that echoes the request's DO bit (RFC 3225 3).
func dnssecOK(req *Request) int {
	if req.Query.EDNS.DO {
		return 0x80
	}
	return 0
}

// whole sends the full zone, including glue and occluded records, between two copies of the SOA
// (RFC 5936 2.2). Apex records come first, where clients expect them.
func (t *stream) whole() error {
	t.out.Kind = Whole
	return t.framed(t.contents)
}

// contents sends every record except the SOA.
func (t *stream) contents() error {
	z := t.req.Zone
	for it := z.ApexNode().All(); it.Next(); {
		if it.Set.Type != wire.TypeSOA && it.Set.Type != wire.TypeZONEMD {
			part := t.part(z, nil, it.Set)
			if err := t.set(z.Apex(), &part); err != nil {
				return err
			}
		}
	}
	for _, rr := range t.digestsOf(z) {
		if err := t.record(&rr); err != nil {
			return err
		}
	}
	for owner, s := range z.Each {
		if rel := z.Relative(owner); len(rel) > 0 {
			part := t.part(z, rel, *s)
			if err := t.set(owner, &part); err != nil {
				return err
			}
		}
	}
	return nil
}

// onlySOA answers with just the zone's SOA.
func (t *stream) onlySOA(kind Kind) error {
	t.out.Kind = kind
	if err := t.record(&t.soa); err != nil {
		return err
	}
	return t.flush()
}
