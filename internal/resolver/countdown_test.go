package resolver_test

import (
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/base/paged"
	"geodns/internal/resolver"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// The TTLs of steered answers, aliases, additional data and hints must expire by the next scheduled
// change. Computing them must not allocate.
func TestCountdown(t *testing.T) {
	z := parsed(t, "example.", `www A 192.0.2.1
www AAAA 2001:db8::1
www HTTPS 1 . ipv4hint=192.0.2.1
@ MX 10 www
cdn CNAME host
host A 192.0.2.9
l._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
www._steer TXT "v=steer2; ttl=30-90; check=none"
_steer TXT "v=steer2; type=MX; ttl=90; check=none"
cdn._steer TXT "v=steer2; policy=nearest; default=l; cname=l:other.example.net.; ttl=90; check=none"
`)
	p := newSteeredPath(t, z, steeredSnapshot(t, steeredPlaces))
	const clock = int64(1_800_000_000_000)
	// until schedules a change to all rules, the given number of milliseconds after the Snapshot's
	// clock.
	until := func(after int64) {
		snap := *p.snapshot
		snap.Clock = clock
		snap.Zones.Each(func(s *snapshot.Served) bool {
			list := make([]int64, len(s.Steering.Rules()))
			for i := range list {
				list[i] = clock + after
			}
			snap.Zones = snap.Zones.With(snapshot.Change{Put: []*snapshot.Served{s.With(func(b *steer.LiveProgram) { b.Until = paged.Of(list) })}})
			return false
		})
		p.snapshot = &snap
	}
	questions := []struct {
		name string
		typ  uint16
		// least is the TTL if nothing changes soon.
		least uint32
	}{
		{"www.example.", dns.TypeA, 90},
		{"www.example.", dns.TypeAAAA, 90},
		{"www.example.", dns.TypeHTTPS, 90},
		{"example.", dns.TypeMX, 90},
		{"cdn.example.", dns.TypeCNAME, 90},
	}
	for _, q := range questions {
		m := new(dns.Msg).SetQuestion(q.name, q.typ)
		req, err := m.Pack()
		if err != nil {
			t.Fatal(err)
		}
		ttls := func() (list []uint32) {
			r := &dns.Msg{}
			if err := r.Unpack(p.answer(req, resolver.Request{})); err != nil || len(r.Answer) == 0 {
				t.Fatalf("got error %v and the response %s, want an answer", err, r)
			}
			for _, rr := range append(r.Answer, r.Extra...) {
				list = append(list, rr.Header().Ttl)
			}
			return list
		}
		until(3600_000)
		for _, ttl := range ttls() {
			if ttl < q.least {
				t.Errorf("%s %d: TTL %d an hour before a change", q.name, q.typ, ttl)
			}
		}
		for after, want := range map[int64]uint32{17_999: 17, 999: 0, -5000: 0} {
			until(after)
			for _, ttl := range ttls() {
				if ttl != want {
					t.Errorf("%s %d: TTL %d, %d ms before a change", q.name, q.typ, ttl, after)
				}
			}
		}
		if allocs := testing.AllocsPerRun(500, func() { p.answer(req, resolver.Request{}) }); allocs != 0 {
			t.Errorf("%s %d: %v allocations, want none", q.name, q.typ, allocs)
		}
	}
}
