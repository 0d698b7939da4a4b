package fetch

import (
	"bytes"
	"context"
	"slices"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/dns/message"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// FuzzMessages feeds arbitrary length-prefixed messages to an AXFR and an IXFR. Nothing may panic,
// an accepted zone must be well formed, and the local copy must not change.
func FuzzMessages(f *testing.F) {
	seed := func(records ...dns.RR) {
		m := new(dns.Msg)
		m.SetQuestion(apexText, dns.TypeIXFR)
		m.Id, m.Response, m.Compress, m.Answer = 0, true, true, records
		b, err := m.Pack()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b, true)
		m.Question[0].Qtype = dns.TypeAXFR
		if b, err = m.Pack(); err != nil {
			f.Fatal(err)
		}
		f.Add(b, false)
	}
	seed(axfr(7)...)
	seed(slices.Concat([]dns.RR{soa(6)}, step(5), []dns.RR{soa(6)})...)
	seed(append(base(7), rr("m.example. 1 IN MX 1 a.example."), rr("s.example. 1 IN SVCB 1 . port=1"),
		rr("n.example. 1 IN NSEC a.example. A NS"), rr("l.example. 1 IN APL 1:10.0.0.0/8"), soa(7))...)
	have := build(base(5))
	before := have.Records()
	f.Fuzz(func(t *testing.T, msg []byte, incremental bool) {
		o := Options{MaxRecords: 1000}.withDefaults()
		fetch := attempt{p: &Primary{}, apex: wireName(apexText), o: &o, kind: wire.TypeAXFR}
		if incremental {
			fetch.have, fetch.kind = have, wire.TypeIXFR
		}
		fetch.in = intake{apex: []byte(fetch.apex), have: fetch.have, o: &o, incremental: incremental}
		if err := fetch.message(&reader{}, msg); err != nil || fetch.in.phase != atEnd {
			return
		}
		got, err := fetch.in.finish(context.Background())
		if err != nil {
			return
		}
		if have.Records() != before || have.Serial() != 5 {
			t.Fatal("the transfer modified the previous version")
		}
		checkZone(t, got.Zone)
	})
}

// checkZone checks that every record in z can be parsed independently and has no compression
// pointers.
func checkZone(t *testing.T, z *zone.Zone) {
	z.Each(func(owner []byte, s *zone.RRset) bool {
		if wire.NameLen(owner) != len(owner) || !wire.HasSuffix(owner, z.Apex()) {
			t.Fatalf("the owner %x is invalid or outside the zone", owner)
		}
		for data := range wire.Records(s.Records) {
			if bad := wire.CheckData(s.Type, data); bad != "" {
				t.Fatalf("RDATA of type %d is invalid: %x: %s", s.Type, data, bad)
			}
			// The RDATA must parse identically outside its original message.
			out, err := again(s.Type, data)
			if err != nil || !bytes.Equal(out, data) {
				t.Fatalf("RDATA of type %d changed when it was read again: %x became %x (%v)", s.Type, data, out, err)
			}
		}
		return true
	})
}

// again parses RDATA as the only record of a new message.
func again(t wire.Type, data []byte) ([]byte, error) {
	msg := make([]byte, wire.HeaderLen, wire.HeaderLen+11+len(data))
	msg[7] = 1
	msg = append(msg, 0, byte(t>>8), byte(t), 0, 1, 0, 0, 0, 0)
	msg = wire.AppendRecord(msg, data)
	var r message.Reader
	var rec message.Record
	if err := r.Open(msg); err != nil {
		return nil, err
	}
	if _, err := r.Next(message.Answer, &rec); err != nil {
		return nil, err
	}
	return r.Data(&rec)
}
