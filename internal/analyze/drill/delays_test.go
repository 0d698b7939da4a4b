package drill

import (
	"net/netip"
	"slices"
	"testing"

	"geodns/internal/config"
)

func TestTimesAllowForMemberWithoutFamily(t *testing.T) {
	const zone = stageZone + `imap A 192.0.2.25
imap A 198.51.100.25
imap AAAA 2001:db8::25
imap._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=imap"
six._node TXT "v=node2; addr=2001:db8::25; site=nyc"
`
	four := config.Member{Address: netip.MustParseAddrPort("203.0.113.1:53")}
	six := config.Member{Address: netip.MustParseAddrPort("[2001:db8:3::1]:53")}
	both := config.Member{Address: four.Address, Second: six.Address}
	for _, c := range []struct {
		name              string
		members           []config.Member
		promised, planned float64
	}{
		{"imap", []config.Member{both, both, both}, 24.1, 35.1},
		{"imap", []config.Member{both, both, four}, 40.1, 45.1}, // such a primary was measured at 37 s
		{"imap", []config.Member{both, both, six}, 40.1, 45.1},
		{"imap", []config.Member{four}, 24.1, 32.1},
		{"order", []config.Member{four, four, four}, 0.65, 3.8},
	} {
		cfg := new(config.Config)
		cfg.Fleet.Servers = c.members
		r := open(t, zone).runner
		r.Deployment = func() *Deployment { return &Deployment{Config: cfg} }
		readTime := func(p *Plan, err error) float64 {
			if err != nil {
				t.Fatal(err)
			}
			return p.Names[slices.IndexFunc(p.Names, func(n Name) bool { return n.Name == c.name+".c.example." })].Converge.Server
		}
		promised := readTime(r.Plan(Order{Site: Site{Name: "lon"}}))
		planned := readTime(r.PlanSite("lon", "", "", nil, nil))
		if promised != c.promised || planned != c.planned {
			t.Errorf("got %v s for a run and %v s in the plan, want %+v", promised, planned, c)
		}
	}
}
