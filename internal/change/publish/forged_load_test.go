package publish

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
	"geodns/internal/resolver"
	"geodns/internal/steer"
)

// Regression: by sending enough queries with forged London client subnets, a single host could
// divert nearly all clients away from the London site.
func TestOneHostFillsNoSite(t *testing.T) {
	s := newServer(t)
	s.put(zoneOf(t, "a.example.", strings.ReplaceAll(fileSites, "capacity=900", "capacity=100")+fileRecords+
		"get._steer TXT \"v=steer2; policy=nearest; default=lon; check=none\"\n"))
	var q wire.Query
	r, v := wire.NewReply(), resolver.Resolver{Lane: 1}
	now := time.Now()
	// load sends 2,000 queries in a simulated ten seconds, and returns the share diverted from lon.
	load := func(source func(i int) uint64) float64 {
		t.Helper()
		s.JudgeLoads(now)
		for i := range 2000 {
			m := new(dns.Msg).SetQuestion("get.a.example.", dns.TypeA)
			m.SetEdns0(1232, false)
			m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: []byte{86, 128 + byte(i/256), byte(i), 0}}}
			msg, err := m.Pack()
			if err != nil || q.Parse(msg, false) != wire.Accept {
				t.Fatal(err)
			}
			v.Resolve(s.live.Load(), &q, resolver.Request{Source: steer.Client{V4: true, Lo: source(i)}, Draw: uint64(i)}, r)
		}
		now = now.Add(10 * time.Second)
		s.JudgeLoads(now)
		list := s.Loads()
		if len(list) != 1 || list[0].Name != "lon" {
			t.Fatalf("Loads = %s, want only lon", fmt.Sprint(list))
		}
		return list[0].Spill
	}
	const host = 198<<24 | 51<<16 | 100<<8 | 7
	many := func(i int) uint64 { return host + 1<<16 + uint64(i)<<8 }
	if spill := load(func(i int) uint64 {
		if i%4 == 0 {
			return many(i)
		}
		return host
	}); spill > 0 {
		t.Errorf("half-full lon spills %.0f %% of its clients because of one busy host, want none", 100*spill)
	}
	if spill := load(many); spill < 0.4 {
		t.Errorf("many networks ask: lon spills %.0f %% of its clients, want half", 100*spill)
	}
}
