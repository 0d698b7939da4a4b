package daemon

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/resolver"
	"geodns/internal/steer"
	"geodns/internal/wire"
	"geodns/tests/harness"
)

// Regression: by sending enough queries with forged London client subnets, a single host could
// divert nearly all clients away from the London site.
func TestOneHostFillsNoSite(t *testing.T) {
	p := &inProcess{dir: t.TempDir()}
	zone := pairText(1, `lon._site TXT "v=site1; net=192.0.2.0/25; at=51.51,-0.13; continent=EU; capacity=100"
nyc._site TXT "v=site1; net=192.0.2.128/25; at=40.71,-74.01; continent=NA"
www A 192.0.2.129
www._steer TXT "v=steer1; policy=nearest; default=lon"
`)
	if err := errors.Join(os.Mkdir(filepath.Join(p.dir, "zones"), 0o755), os.WriteFile(filepath.Join(p.dir, "zones/a.example.zone"), []byte(zone), 0o644),
		os.WriteFile(filepath.Join(p.dir, "geodns.yaml"), fmt.Appendf(nil, "listen: [%q]\nhttp: \"\"\ncontrol: \"\"\nstore: \"\"\n", harness.FreePort(t)), 0o644), p.start()); err != nil {
		t.Fatal(err)
	}
	defer p.stop()
	d := p.d
	var q wire.Query
	r, v := wire.NewReply(), resolver.Resolver{Lane: 1}
	now := time.Now()
	// load sends 2,000 queries in a simulated ten seconds, and returns the share diverted from lon.
	load := func(source func(i int) uint64) float64 {
		t.Helper()
		d.conditions.JudgeLoads(now)
		for i := range 2000 {
			m := new(dns.Msg).SetQuestion("www.a.example.", dns.TypeA)
			m.SetEdns0(1232, false)
			m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: []byte{86, 128 + byte(i/256), byte(i), 0}}}
			msg, err := m.Pack()
			if err != nil || q.Parse(msg, false) != wire.Accept {
				t.Fatal(err)
			}
			v.Resolve(d.holder.Load(), &q, resolver.Request{Source: steer.Client{V4: true, Lo: source(i)}, Draw: uint64(i)}, r)
		}
		now = now.Add(10 * time.Second)
		d.conditions.JudgeLoads(now)
		list := d.conditions.Loads()
		if len(list) != 1 || list[0].Name != "lon" {
			t.Fatal(fmt.Sprint(list))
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
		t.Errorf("one host asks thrice as often as all others, who fill half of lon: that spills %.0f %% of its clients", 100*spill)
	}
	if spill := load(many); spill < 0.4 {
		t.Errorf("many networks ask: lon spills %.0f %% of its clients, want half", 100*spill)
	}
}
