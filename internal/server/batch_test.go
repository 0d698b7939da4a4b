package server_test

import (
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/config"
	"geodns/internal/server"
)

// BenchmarkAnswerBatch measures full batches of address queries for the sample zones, without sockets.
func BenchmarkAnswerBatch(b *testing.B) {
	s := serveSamples(b, config.RRL{Mode: config.RRLOn, Rate: 100_000, SmallRate: 100_000})
	var requests [][]byte
	for _, zone := range s.zones {
		for _, rr := range zone {
			if h := rr.Header(); h.Rrtype == dns.TypeA {
				m := new(dns.Msg).SetQuestion(h.Name, dns.TypeA).SetEdns0(1232, false)
				if i := len(requests); i%2 == 0 {
					m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: net.IPv4(81, byte(i), 0, 0)}}
				}
				requests = append(requests, must(m.Pack()))
			}
		}
	}
	s.Serve()
	for _, name := range []string{"unlogged", "logged"} {
		b.Run(name, func(b *testing.B) {
			if log := config.Default().Dnstap; name == "logged" {
				log.File, log.MaxSize = filepath.Join(b.TempDir(), "dnstap"), 64<<20
				s.SetDnstap(log)
				defer s.Shutdown(b.Context())
			}
			const size = 64
			batch, n := server.NewBatch(s.Server), 0
			b.ReportAllocs()
			for ; b.Loop(); n += size {
				batch.Answer(requests[n%(len(requests)-size):][:size], n, time.Unix(int64(n), 0), func([]byte) {})
			}
			b.ReportMetric(float64(b.Elapsed())/float64(n), "ns/query")
		})
	}
}
