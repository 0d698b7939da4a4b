package publish

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/zonestore"
)

const bothFamilies = `www A 192.0.2.1
www A 198.51.100.1
www AAAA 2001:db8:1::1
www AAAA 2001:db8:2::1
www._steer TXT "v=steer2; type=A; policy=failover; order=lon,nyc; failback=manual; check=web"
www._steer TXT "v=steer2; type=AAAA; policy=failover; order=lon,nyc; failback=manual; check=web"
web._check TXT "v=check2; type=tcp; port=80"
lon._site TXT "v=site1; net=192.0.2.0/24; net=2001:db8:1::/48"
nyc._site TXT "v=site1; net=198.51.100.0/24; net=2001:db8:2::/48"
`

// Regression: if a name had separate failovers for A and AAAA, secondaries applied one of them, at
// random, to both types.
func TestCopiesFollowEachFamily(t *testing.T) {
	s := newServer(t)
	s.o.Rules = transferable
	s.put(zoneOf(t, "a.example.", bothFamilies))
	s.turn("2001:db8:1::1") // London's IPv6 fails
	s.turn()                // and recovers
	sides := func(s *server) string {
		var list []string
		for _, x := range activeSteps(s) {
			list = append(list, x.Types+" "+x.Step)
		}
		slices.Sort(list)
		return strings.Join(list, ", ")
	}
	s.State.All()
	serial := s.served("a.example.").Zone.Serial()
	copied := newServer(t)
	copied.o.Rules = rules(func([]byte) ZoneSettings { return ZoneSettings{Copy: true} })
	copied.Install(s.served("a.example.").Zone, nil, zonestore.FromTransfer, "", nil)
	copied.turn()
	if got, want := sides(copied), sides(s); got != want {
		t.Errorf("the copy answers %s, its primary %s", got, want)
	}
	for range 2000 {
		s.State.All()
	}
	if now := s.served("a.example.").Zone.Serial(); now != serial {
		t.Errorf("the serial went from %d to %d, although no failover switched", serial, now)
	}
}

// If a transferred zone has an invalid AAAA policy, the A policy still applies and the last good
// AAAA policy stays in use.
func TestMistakeForOneFamily(t *testing.T) {
	const families = `www A 192.0.2.1
www A 198.51.100.1
www AAAA 2001:db8:1::1
www AAAA 2001:db8:2::1
www._steer TXT "v=steer2; type=A; policy=failover; order=lon,nyc; check=web"
www._steer TXT "v=steer2; type=AAAA; policy=failover; order=nyc,lon; check=web"
web._check TXT "v=check2; type=tcp; port=80"
lon._site TXT "v=site1; net=192.0.2.0/24; net=2001:db8:1::/48"
nyc._site TXT "v=site1; net=198.51.100.0/24; net=2001:db8:2::/48"
`
	for _, wrong := range []string{"type=AAAA; policy=failover; order=nyc,lno", "type=A; policy=failover; order=lno,nyc"} {
		right := strings.Replace(wrong, "lno", "lon", 1)
		s := newServer(t)
		s.o.Rules = rules(func([]byte) ZoneSettings { return ZoneSettings{Copy: true} })
		answers := func() string {
			b := s.served("a.example.").Steering
			text := ""
			for f, typ := range []wire.Type{wire.TypeA, wire.TypeAAAA} {
				var name wire.Name
				name.Set([]byte("\x03www\x01a\x07example\x00"))
				m := s.served("a.example.").Zone.Lookup(&name)
				r := b.Find(m.Hash(), []byte("\x03www"), typ)
				if r == nil {
					text += " not steered"
					continue
				}
				stage, list := report.Answers(b, r, steer.Family(f), s.live.Load().Verdicts, steer.NewChooser())
				text += fmt.Sprint(" ", stage, list)
			}
			return text
		}
		s.Install(zoneOf(t, "a.example.", families), nil, zonestore.FromTransfer, "", nil)
		before := answers()
		var reported []steer.Problem
		s.Install(zoneOf(t, "a.example.", strings.Replace(families, right, wrong, 1)), nil, zonestore.FromTransfer, "", func(p []steer.Problem) { reported = p })
		if after := answers(); after != before {
			t.Errorf("%s: answered from%s, and before from%s", wrong, after, before)
			for i := range reported {
				t.Log(reported[i].Error())
			}
		}
	}
}
