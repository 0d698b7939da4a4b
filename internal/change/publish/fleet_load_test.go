package publish

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
	"geodns/internal/resolver"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/spill"
)

// sharer is a server whose demands reach its peers at once. Its clock is simulated.
type sharer struct {
	*server
	peers   []*sharer
	demands []spill.Demand
	now     time.Time
}

func (s *sharer) SetLoads(d []spill.Demand) { s.demands = d }

func (s *sharer) PeerLoads() (all []spill.Demand) {
	for _, p := range s.peers {
		all = append(all, p.demands...)
	}
	return all
}

// newSharers returns three servers on which the site lon has the given tags.
func newSharers(t *testing.T, tags string) (list []*sharer) {
	for range 3 {
		s := &sharer{server: newServer(t), now: time.Now()}
		s.put(zoneOf(t, "a.example.", strings.ReplaceAll(fileSites, "capacity=900", tags)+fileRecords+
			"get._steer TXT \"v=steer2; policy=nearest; default=lon; check=none\"\n"))
		s.ShareLoads(s)
		s.JudgeLoads(s.now)
		list = append(list, s)
	}
	for i, s := range list {
		s.peers = slices.Delete(slices.Clone(list), i, i+1)
	}
	return list
}

// interval has London clients query for ten seconds, through one source network or through many.
func (s *sharer) interval(t *testing.T, perSecond int, oneSource bool) conditions.Load {
	var q wire.Query
	r, v := wire.NewReply(), resolver.Resolver{Lane: 1}
	for i := range 10 * perSecond {
		m := new(dns.Msg).SetQuestion("get.a.example.", dns.TypeA).SetEdns0(1232, false)
		m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: []byte{86, 128 + byte(i/256), byte(i), 0}}}
		msg, err := m.Pack()
		if err != nil || q.Parse(msg, false) != wire.Accept {
			t.Fatal(err)
		}
		source := uint64(198<<24 | 18<<16)
		if !oneSource {
			source += uint64(i+1) << 8
		}
		v.Resolve(s.live.Load(), &q, resolver.Request{Source: steer.Client{V4: true, Lo: source}, Draw: uint64(i)}, r)
	}
	s.now = s.now.Add(10 * time.Second)
	s.JudgeLoads(s.now)
	return s.Loads()[0]
}

func TestFleetCapacity(t *testing.T) {
	for _, tt := range []struct {
		name, tags string
		rates      [3]int
		oneSource  bool
		low, high  [3]float64 // bounds of each server's spill
	}{
		{"room on all together", "fleet-capacity=300", [3]int{200, 60, 0}, false, [3]float64{}, [3]float64{}},
		{"no server is over it alone", "fleet-capacity=300", [3]int{280, 220, 100}, false, [3]float64{.45, .45, .45}, [3]float64{.6, .6, .6}},
		{"an idle server follows", "fleet-capacity=300", [3]int{500, 100, 0}, false, [3]float64{.45, .45, .45}, [3]float64{.6, .6, .6}},
		{"capacity= stays per server", "capacity=300", [3]int{280, 220, 100}, false, [3]float64{}, [3]float64{}},
		{"capacity= is the fuller one", "capacity=100; fleet-capacity=300", [3]int{200, 60, 0}, false, [3]float64{.45}, [3]float64{.6}},
		{"fleet-capacity= is the fuller one", "capacity=290; fleet-capacity=300", [3]int{280, 220, 100}, false, [3]float64{.45, .45, .45}, [3]float64{.6, .6, .6}},
		{"one network queries every server", "fleet-capacity=300", [3]int{280, 220, 100}, true, [3]float64{}, [3]float64{}},
	} {
		servers := newSharers(t, tt.tags)
		var loads [3]conditions.Load
		for range 4 {
			for i, s := range servers {
				loads[i] = s.interval(t, tt.rates[i], tt.oneSource)
			}
		}
		for i, l := range loads {
			if l.Spill < tt.low[i] || l.Spill > tt.high[i] || l.FleetCapacity > 0 && l.Servers != 3 {
				t.Errorf("%s: server %d has %+v, want a spill of %v to %v", tt.name, i, l, tt.low[i], tt.high[i])
			}
		}
		if sum := loads[0].Rate + loads[1].Rate + loads[2].Rate; loads[2].Spill > 0 && (sum < 260 || sum > 310) {
			t.Errorf("%s: lon gets %.0f answers per second, want nearly 300", tt.name, sum)
		}
		if tt.oneSource && math.Abs(loads[0].FleetRate-75) > 1 {
			t.Errorf("%s: it counts as %.0f answers per second, want a quarter of the capacity", tt.name, loads[0].FleetRate)
		}
	}
}

func TestImpossibleDemandIsIgnored(t *testing.T) {
	s := newSharers(t, "fleet-capacity=300")[0]
	key := steer.Unit{Zone: "a.example.", Name: "lon"}.Key()
	if key != 0x82e6e308eb8a3936 {
		t.Errorf("the key is %#x: servers of other releases would not recognise the site", key)
	}
	for _, rate := range []float64{math.NaN(), math.Inf(1), -1000} {
		s.peers[0].demands = []spill.Demand{{Key: key, Rate: rate, Networks: []spill.Network{{ID: 1, Rate: rate}}}}
		if l := s.interval(t, 50, false); l.FleetRate != 50 || l.Spill != 0 || l.Servers != 2 {
			t.Errorf("a peer reports %v: got %+v, want only this server's 50 answers per second", rate, l)
		}
	}
}
