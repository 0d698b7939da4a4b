package steer_test

import (
	"fmt"
	"math"
	"net/netip"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// eightNodes has the nodes 192.0.2.1 to .4 in London and 198.51.100.1 to .4 in New York, one site after the other.
func eightNodes() string {
	var b strings.Builder
	b.WriteString(top + `lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
web._check TXT "v=check2; type=http"
`)
	for i := range 8 {
		addr := fmt.Sprintf("%s.%d", []string{"192.0.2", "198.51.100"}[i/4], i%4+1)
		fmt.Fprintf(&b, "www A %s\nn%d A %[1]s\nwww MX 10 n%[2]d\nwww SRV 0 1 80 n%[2]d\n", addr, i)
	}
	return b.String()
}

// answerOf returns the indexes of the records that the nth client gets.
func (c *cluster) answerOf(r *steer.Rule, n int) []uint16 {
	c.ask(netip.AddrFrom4([4]byte{10, byte(n >> 8), byte(n), 1}), uint64(n+1)*0x9e3779b97f4a7c15)
	if r.Kind() == steer.Targets {
		return c.chooser.FilterHosts(&c.moment, r, nil).Pick
	}
	return c.chooser.Address(&c.moment, r, steer.V4, nil).Pick
}

// Where a policy prefers no site, every short answer has two sites, and the nodes get the shares
// that reports print.
func TestShortAnswerSpansSites(t *testing.T) {
	const clients = 20_000
	policies := []struct {
		tags string
		typ  wire.Type
		size int
	}{
		{"answers=2", wire.TypeA, 2},
		{"answers=3", wire.TypeA, 3},
		{"answers=2; pick=sticky", wire.TypeA, 2},
		{"answers=2; policy=nearest", wire.TypeA, 2},
		{"answers=2; policy=failover; order=lon+nyc", wire.TypeA, 2},
		{"answers=3; type=MX", wire.TypeMX, 3},
		{"answers=2; type=SRV", wire.TypeSRV, 2},
	}
	for _, p := range policies {
		for _, down := range [][]string{nil, {"192.0.2.2"}, {"192.0.2.1", "192.0.2.2", "192.0.2.3"}} {
			c := serve(t, eightNodes()+`www._steer TXT "v=steer2; check=web; `+p.tags+`"`, noWorld(t))
			c.down(down...)
			r := c.rule(t, "www", p.typ)
			var got [8]float64
			for n := range clients {
				answer, inLondon := c.answerOf(r, n), 0
				for _, i := range answer {
					got[i] += 1 / float64(clients*p.size)
					if i < 4 {
						inLondon++
					}
				}
				if len(answer) != p.size || inLondon == 0 || inLondon == len(answer) {
					t.Fatalf("%s with %v down: got the records %v, want %d from both sites", p.tags, down, answer, p.size)
				}
			}
			var live []uint16
			for i, x := range c.moment.Members(r, p.typ) {
				if x.At(steer.Normal) == steer.Eligible {
					live = append(live, uint16(i))
				}
			}
			for at, want := range c.moment.Shares(r, steer.V4, live) {
				if math.Abs(got[live[at]]-want) > 0.01 {
					t.Errorf("%s with %v down: record %d got a share of %.3f, want %.3f", p.tags, down, live[at], got[live[at]], want)
				}
			}
		}
	}
}

// Without sites, an MX answer has neighbours in the zone's list, as an address answer does.
func TestShortMXAnswerRotates(t *testing.T) {
	text := top + `@ A 192.0.2.9
www._steer TXT "v=steer2; type=MX; answers=2; check=none"
www MX 10 a
www MX 10 b
www MX 10 c
www MX 10 d
a A 192.0.2.1
b A 198.51.100.1
c A 192.0.2.2
d A 198.51.100.2
`
	c := serve(t, text, noWorld(t))
	for n := range 100 {
		if got := c.answerOf(c.rule(t, "www", wire.TypeMX), n); len(got) != 2 || got[1] != (got[0]+1)%4 {
			t.Fatalf("got the records %v, want two neighbours", got)
		}
	}
}
