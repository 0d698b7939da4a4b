package resolver_test

import (
	"testing"

	"geodns/internal/resolver"
)

// BenchmarkQuery measures queries against a zone of 10,000 hosts, including parsing and encoding.
func BenchmarkQuery(b *testing.B) {
	paths := loadPaths(b, 10_000)
	for i := range loads {
		l := &loads[i]
		b.Run(l.name, func(b *testing.B) {
			p, reqs := paths[l.zone], l.requests(b)
			b.ReportAllocs()
			for n := 0; b.Loop(); n++ {
				if len(p.answer(reqs[n%len(reqs)], resolver.Request{TCP: l.tcp, Draw: uint64(n)})) == 0 {
					b.Fatal("no reply")
				}
			}
		})
	}
}
