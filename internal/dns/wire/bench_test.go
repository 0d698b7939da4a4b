package wire_test

import (
	"bytes"
	"net"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
)

const (
	benchTTL     = 30
	benchUDPSize = 1232
)

var benchAddresses = []net.IP{{192, 0, 2, 1}, {192, 0, 2, 2}}

// BenchmarkCodec parses a query with EDNS and encodes two addresses, with this package and with miekg/dns.
// Both reuse their messages, records and buffers, and must produce the same octets.
func BenchmarkCodec(b *testing.B) {
	request := []byte(string(header(0, 1, 0, 0, 1)) + askA + opt(0, 0, ""))
	want := newLibraryResponder()(b, request)
	measure := func(name string, respond responder) {
		b.Run(name, func(b *testing.B) {
			if got := respond(b, request); !bytes.Equal(got, want) {
				b.Fatalf("the response is %x, want %x", got, want)
			}
			b.ReportAllocs()
			for b.Loop() {
				respond(b, request)
			}
		})
	}
	measure("wire", newWireResponder())
	measure("miekg", newLibraryResponder())
}

// responder returns a response that is valid until its next call.
type responder func(b *testing.B, request []byte) []byte

func newWireResponder() responder {
	set := wire.Set{Type: wire.TypeA, TTL: benchTTL}
	for _, address := range benchAddresses {
		set.Records = wire.AppendRecord(set.Records, address)
	}
	var query wire.Query
	var encoder wire.Encoder
	response := wire.NewReply()
	options := &wire.Response{Limit: benchUDPSize, UDPSize: benchUDPSize}
	out := make([]byte, benchUDPSize)
	return func(b *testing.B, request []byte) []byte {
		if query.Parse(request, false) == wire.Drop {
			b.Fatal("Parse drops the request, want it accepted")
		}
		response.Reset()
		response.AA = true
		response.Answer = append(response.Answer, set)
		return encoder.Append(out, request, &query, response, options)
	}
}

func newLibraryResponder() responder {
	response := &dns.Msg{Compress: true}
	response.Authoritative = true
	response.SetEdns0(benchUDPSize, false)
	head := dns.RR_Header{Name: "wWw.example.", Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: benchTTL}
	for _, address := range benchAddresses {
		response.Answer = append(response.Answer, &dns.A{Hdr: head, A: address})
	}
	var query dns.Msg
	out := make([]byte, benchUDPSize)
	return func(b *testing.B, request []byte) []byte {
		if err := query.Unpack(request); err != nil {
			b.Fatalf("unpacking the request: %v", err)
		}
		packed, err := response.SetReply(&query).PackBuffer(out)
		if err != nil {
			b.Fatalf("packing the response: %v", err)
		}
		return packed
	}
}
