package drill

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/config"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

const (
	followedZone = stageZone + `spare A 192.0.2.10
spare A 198.51.100.10
spare A 198.51.100.11
spare._steer TXT "v=steer2; check=web; pick=weighted; weight=0@198.51.100.10; weight=0@198.51.100.11"
held A 192.0.2.10
held A 198.51.100.10
held._steer TXT "v=steer2; policy=failover; order=lon,nyc; failover=manual; check=web"
backup A 192.0.2.10
backup A 198.51.100.10
backup._steer TXT "v=steer2; policy=failover; order=nyc,lon; check=web"
blog CNAME shop
`
	inLondon  = "192.0.2.10"
	inNewYork = "198.51.100.10"
)

// primary implements alias.Sources for a single zone. Without a Snapshot, it is that of an offline command.
type primary struct{ snap *snapshot.Snapshot }

func (primary) Zone(wire.Domain) (alias.Source, bool)   { return alias.Source{}, false }
func (primary) Answer(wire.Domain) (alias.Answer, bool) { return alias.Answer{}, false }
func (p primary) Services() alias.Services              { return p }

func (primary) Mode() alias.Mode { return alias.NarrowAll }

func (p primary) Service(z *zone.Zone, owner []byte, _ []netip.Addr) (alias.Service, bool) {
	if p.snap == nil {
		return alias.Service{}, false
	}
	in := steer.Inputs{LiveProgram: p.snap.Zones.Named(z.Domain()).Steering, Verdicts: p.snap.Verdicts}
	return report.InService(&in, owner, steer.NewChooser()), true
}

// publish returns followedZone with the ALIAS shop, as the primary makes it.
func (p primary) publish(t *testing.T, hosts string, down ...string) *snapshot.Snapshot {
	t.Helper()
	text := followedZone
	for host := range strings.FieldsSeq(hosts) {
		text += "shop ALIAS " + host + "\n"
	}
	z := parseZone(t, text)
	expanded, problems := steer.Expanded(z, alias.Expand(z, nil, alias.Owners(z), p))
	if expanded == nil {
		t.Fatalf("expanding the test zone gave %v, want no error", problems)
	}
	return serveZones(t, geography(t), []*zone.Zone{expanded}, down...)
}

func publishLive(t *testing.T, hosts string, down ...string) *snapshot.Snapshot {
	t.Helper()
	return primary{serve(t, geography(t), []string{followedZone}, down...)}.publish(t, hosts, down...)
}

// deploy returns members in London and New York, with the given traits. The primary is in London by default.
func deploy(traits string) *Deployment {
	d := &Deployment{Config: &config.Config{}}
	fleet := &d.Config.Fleet
	join := func(name, address, site string) {
		fleet.Servers = append(fleet.Servers, config.Member{Name: name, Address: netip.MustParseAddrPort(address), Site: site})
	}
	join("ns1", "192.0.2.53:53", "lon")
	join("ns2", "198.51.100.53:53", "nyc")
	fleet.Primary = "ns1"
	for trait := range strings.FieldsSeq(traits) {
		switch trait {
		case "outside":
			d.Config.Transfer.Allow = []config.Peer{{Key: "provider."}}
		case "takeover":
			join("ns3", "203.0.113.53:53", "fra")
			fleet.Etcd.BuiltIn = true
		case "elsewhere":
			fleet.Primary = "ns2"
		case "unknown":
			fleet.Primary = ""
		case "lone":
			fleet.Servers = nil
			d.Config.Site = "lon"
		case "secondary":
			d.Primaries = map[wire.Domain][]config.Primary{"\x01c\x07example\x00": {{Addr: fleet.Member(fleet.Primary).Address}}}
		}
	}
	return d
}

func TestPlanOfFollowers(t *testing.T) {
	const (
		drops = "[192.0.2.10 198.51.100.10] [198.51.100.10]"
		moves = "[192.0.2.10] [198.51.100.10]"
	)
	for _, tt := range []struct {
		hosts, traits, addresses string
		frozen                   Freeze
		seconds                  float64
		steered                  bool
	}{
		{"www", "outside", drops, Freeze{Where: AtOutside, Until: UntilPromote}, 0, true},
		{"www", "", drops, Freeze{}, 0.95, true},
		{"www", "outside elsewhere", drops, Freeze{}, 2.95, true},
		{"www", "outside takeover", drops, Freeze{}, 27, true},
		{"www", "outside unknown", drops, Freeze{Where: AtOutside, Until: UntilPromote, Uncertain: true}, 2.95, true},
		{"www", "outside lone", drops, Freeze{Where: AtOutside, Until: UntilReturn}, 0, true},
		{"order", "outside", moves, Freeze{Where: AtOutside, Until: UntilPromote}, 0, true},
		{"order", "", moves, Freeze{}, 1.1, true},
		{"order", "outside elsewhere", moves, Freeze{}, 3.1, true},
		{"spare", "outside", "[192.0.2.10] [198.51.100.10 198.51.100.11]", Freeze{Where: AtOutside, Until: UntilPromote}, 0, true},
		{"held", "outside", "[192.0.2.10] [192.0.2.10]", Freeze{Where: AtOutside, Until: UntilPromote}, 0, true},
		{"backup", "outside", "[198.51.100.10] [198.51.100.10]", Freeze{}, 0, true},
		{
			"www far", "", "[192.0.2.10 198.51.100.10 198.51.100.80] [198.51.100.10 198.51.100.80]",
			Freeze{Where: Everywhere, Until: UntilPromote},
			0, false,
		},
	} {
		for source, snap := range map[string]*snapshot.Snapshot{"live": publishLive(t, tt.hosts), "offline": primary{}.publish(t, tt.hosts)} {
			what := fmt.Sprintf("%s, ALIAS %s with %q", source, tt.hosts, tt.traits)
			o := options(t, snap, geography(t))
			o.Deployment = deploy(tt.traits)
			p, err := Make(o)
			if err != nil || len(p.Followers) != 1 {
				t.Errorf("%s: got %v and the plan %+v, want one follower", what, err, p)
				continue
			}
			f := p.Followers[0]
			if got := fmt.Sprint(f.Before, f.After); got != tt.addresses || f.Frozen != tt.frozen {
				t.Errorf("%s: got %s and %+v, want %s and %+v", what, got, f.Frozen, tt.addresses, tt.frozen)
			}
			if got := fmt.Sprintf("%.2f", f.Converge.Server); got != fmt.Sprintf("%.2f", tt.seconds) {
				t.Errorf("%s: the site is gone after %s seconds, want %v", what, got, tt.seconds)
			}
			if got := slices.ContainsFunc(p.Names, func(n Name) bool { return n.Name == f.Name }); got != tt.steered {
				t.Errorf("%s: among the steered names = %t, want %t", what, got, tt.steered)
			}
			if slices.ContainsFunc(p.Dark, func(d DarkName) bool { return d.Name == f.Name || d.Name == "blog.c.example." }) {
				t.Errorf("%s: the names only at the site are %v, want neither the ALIAS nor its CNAME", what, p.Dark)
			}
		}
	}
}

func openFollower(t *testing.T, hosts, traits string) *theatre {
	th := open(t, followedZone)
	th.up = publishLive(t, hosts)
	th.down = publishLive(t, hosts, inLondon)
	th.runner.Deployment = func() *Deployment { return deploy(traits) }
	return th
}

func TestRunMeasuresFollowers(t *testing.T) {
	for _, tt := range []struct {
		host, traits string
		passes       bool
	}{
		{"www", "outside", false},
		{"www", "", true},
		{"www", "outside elsewhere", true},
		{"www", "outside takeover", true},
		{"www", "outside unknown", true},
		{"order", "", true},
		{"order", "outside", false},
		{"order", "outside elsewhere", true},
		{"spare", "outside elsewhere", true},
	} {
		synctest.Test(t, func(t *testing.T) {
			events, err := openFollower(t, tt.host, tt.traits).play(t.Context(), Order{For: 10 * time.Second})
			if err != nil {
				t.Fatal(err)
			}
			r := reportOf(t, events)
			m := of(t, r, "shop")
			got := fmt.Sprintln(r.OK(), r.Published, m.Result, formatTimes(m.FirstOut, m.Gone, m.Back), m.During[0].Site)
			if want := fmt.Sprintln(tt.passes, []string{m.Name}, Held, "500 500 300", "nyc"); got != want || r.NamesAll != len(r.Names) {
				t.Errorf("ALIAS %s with %q: got %q for %d of %d names, want %q for all", tt.host, tt.traits, got, len(r.Names), r.NamesAll, want)
			}
		})
	}
}

func formatTimes(times ...*float64) string {
	var words []string
	for _, ms := range times {
		if ms == nil {
			words = append(words, "never")
		} else {
			words = append(words, fmt.Sprint(*ms))
		}
	}
	return strings.Join(words, " ")
}

// This server's answers are right in both cases, but those of an outside secondary are not.
func TestRunFailsIfThePrimaryDoesNotPublish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := openFollower(t, "www", "outside elsewhere")
		reduced := primary{th.down}.publish(t, "www")
		published := th.down
		th.down = primary{th.up}.publish(t, "www", inLondon)
		events, _ := th.play(t.Context(), Order{For: 10 * time.Second})
		if r := reportOf(t, events); r.Held || of(t, r, "shop").Result != Broken {
			t.Errorf("with the site's address still published, got %+v, want a broken name", r)
		}

		th.down = published
		th.runner.server.Snapshot = func() *snapshot.Snapshot {
			if th.loss.Lost(inLondon) {
				th.up = reduced
				return th.down
			}
			return th.up
		}
		events, _ = th.play(t.Context(), Order{For: 10 * time.Second})
		if r := reportOf(t, events); r.Back {
			t.Errorf("with the site's address still withheld, got %+v, want no recovery", r)
		}
	})
}

func TestDrillOfOneSecondaryPublishesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		th := openFollower(t, "order", "elsewhere secondary")
		th.down = primary{th.up}.publish(t, "order", inLondon)
		events, _ := th.play(t.Context(), Order{For: 10 * time.Second})
		if r := reportOf(t, events); !r.OK() || r.Published != nil || of(t, r, "shop").Result != Held {
			t.Errorf("got %+v, want a pass in which this server moves the ALIAS, and publishes nothing", r)
		}
		events, _ = openFollower(t, "spare", "elsewhere secondary").play(t.Context(), Order{For: 10 * time.Second})
		if events[0].Refused {
			t.Errorf("with only the site's address published, got %+v, want a drill, because this server has the spares too", events[0])
		}
	})
}

func TestFollowerEndsADrillOnlyWithItsTarget(t *testing.T) {
	th := openFollower(t, "spare", "elsewhere")
	plan, err := th.runner.Plan(Order{Site: Site{Name: "lon"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		what, want string
		snap       *snapshot.Snapshot
	}{
		{"the spares are not published yet", "", primary{th.up}.publish(t, "spare", inLondon)},
		{"the spares are published", "", th.down},
		{"New York fails too", "has lost its remaining nodes", publishLive(t, "spare", inLondon, inNewYork, "198.51.100.11")},
	} {
		harm := newLookout(plan.scene, plan.scene.lose(HowTimeout)).findHarm(tt.snap, time.Now())
		if _, got, _ := strings.Cut(harm, " A "); got != tt.want {
			t.Errorf("%s: the harm is %q, want %q", tt.what, harm, tt.want)
		}
	}
}

// Each member has its own deadline, so the primary can publish the site again while a secondary still drills.
func TestPrimaryMayEndItsPartFirst(t *testing.T) {
	for traits, want := range map[string]string{"elsewhere secondary": Held, "elsewhere": Broken} {
		synctest.Test(t, func(t *testing.T) {
			th := openFollower(t, "order", traits)
			th.runner.Members = mesh{self: "ns1"}
			republished := primary{th.up}.publish(t, "order", inLondon)
			begin := time.Now()
			th.runner.server.Snapshot = func() *snapshot.Snapshot {
				if time.Since(begin) > 9*time.Second {
					th.down = republished
				}
				return th.snapshot()
			}
			events, _ := th.play(t.Context(), Order{For: 10 * time.Second, Fleet: true})
			if got := of(t, reportOf(t, events), "shop").Result; got != want {
				t.Errorf("with %q, the ALIAS is %s, want %s", traits, got, want)
			}
		})
	}
}
