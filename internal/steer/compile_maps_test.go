package steer_test

import (
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/geo"
	"geodns/internal/geo/builtin"
	"geodns/internal/geo/country"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/advice"
)

const mapped = top + `fra._site TXT "v=site1; net=192.0.2.0/28; at=50.11,8.68"
dub._site TXT "v=site1; net=192.0.2.16/28; at=53.35,-6.26"
iad._site TXT "v=site1; net=192.0.2.32/28; at=39.04,-77.49"
web._check TXT "v=check2; type=https; every=1s; fall=5"
www A 192.0.2.1
www A 192.0.2.17
www A 192.0.2.33
`

const mappedPlaces = "prefix,country,subdivision,asn,continent\n10.1.0.0/16,DE,,64500,EU\n10.2.0.0/16,US,US-CA,,NA\n"

func TestMapProblems(t *testing.T) {
	k := rankings(tableOf(t, t.TempDir(), mappedPlaces))
	const policy = `www._steer TXT "v=steer2; policy=nearest; map=m; check=none"` + "\n"
	record := func(texts ...string) (zone string) {
		for _, text := range texts {
			zone += `m._map TXT "v=map1; ` + text + "\"\n"
		}
		return zone
	}
	eu := record("order=fra,dub; only=yes; group=EU")
	for _, tt := range []struct{ zone, want string }{
		{eu + policy, ""},
		{policy, `error steer-map-unknown: map "m" not found`},
		{eu, "warning steer-unused: unused map"},
		{`_map TXT "v=map1; order=fra"`, "error steer-name: the map has no name"},
		{`m._map TXT "v=map2; order=fra"` + "\n" + policy, `error steer-version: version "2" of _map records is not supported`},
		{record("country=DE") + policy, "error steer-missing-tag: the _map record has no order="},
		{record("order=fra+dub,fra") + policy, "error steer-twice: fra appears twice in order="},
		{record("order=fra only=yes") + policy, `error steer-value: missing ";" before only=`},
		{record("order=fra+par") + policy, `error steer-site-unknown: site "par" of map "m" not found`},
		{record("order=fra", "order=dub") + policy, "error steer-selector-twice: the map has two records without a selector"},
		{eu + record("order=iad; group=eu") + policy, "error steer-selector-twice: group=EU is already in the record with order=fra,dub at m._map.example."},
		{record("order=fra; net=10.0.0.0/8") + "a." + record("order=dub; net=10.0.0.0/8") + policy, "error steer-selector-twice: net=10.0.0.0/8 is already in"},
		{eu + strings.Replace(policy, "map=m", "map=m; default=fra", 1), "error steer-tags: default= cannot be combined with map="},
		{eu + record("order=fra; country=DE") + policy, `warning steer-only: country=DE wins over group=EU in map "m"`},
		{eu + record("order=iad; country=AT; country=BE; country=DE; country=DK; country=FR; country=IT") + policy, `warning steer-only: country=AT wins over group=EU in map "m", so its clients can get sites that only=yes rules out there (and likewise for 5 more selectors)`},
		{eu + record("order=dub; only=yes; country=IE") + policy, ""},
		{eu + record("order=iad; country=CH") + policy, ""},
		{eu + record("order=iad; only=yes; asn=64500") + policy, "warning steer-only: asn=64500 wins over group=EU"},
		{eu + record("order=iad; net=10.1.2.0/24") + policy, "warning steer-only: net=10.1.2.0/24 wins over group=EU"},
		{eu + record("order=iad; net=10.2.2.0/24") + policy, ""},
		{eu + record("order=iad; net=0.0.0.0/0") + policy, "warning steer-only: net=0.0.0.0/0 wins over group=EU"},
		{eu + record("order=dub; only=yes; net=0.0.0.0/0") + policy, ""},
		{record("order=fra; only=yes; net=10.9.0.0/16", "order=iad; net=10.9.1.0/24") + policy, "warning steer-only: net=10.9.1.0/24 wins over net=10.9.0.0/16"},
		{eu + strings.Replace(policy, "map=m", "map=m; country=DE:iad", 1), "warning steer-only: country=DE:iad sends clients outside the sites that only=yes allows for group=EU"},
		{eu + `six._node TXT "v=node2; addr=2001:db8::1; site=iad"` + "\nwww AAAA 2001:db8::1\n" + policy, "warning steer-only: the name has no AAAA record at the sites in order=fra,dub"},
		{record("order=fra; only=yes") + strings.Replace(policy, "map=m", "map=m; country=DE:iad", 1), "warning steer-only: country=DE:iad sends clients outside"},
		{eu + "www AAAA 2001:db8::1\n" + strings.Replace(policy, "map=m", "map=m; type=A", 1), "warning steer-only: only=yes does not apply to the name's AAAA records"},
		{eu + strings.Replace(policy, "map=m", "map=m; empty=192.0.2.34", 1), `warning steer-only: the last resort leads to site "iad"`},
		{eu + "us A 192.0.2.34\n" + strings.Replace(policy, "map=m", "map=m; empty=us", 1), `warning steer-only: the last resort leads to site "iad"`},
		{eu + "us A 192.0.2.34\np CNAME us\n" + `p._steer TXT "v=steer2; policy=nearest; map=m; cname=fra:us; check=none"`, `warning steer-only: us.example. leads to site "iad"`},
		{`db._check TXT "v=check2; type=mysql; use=db; role=writable"` + "\n" + `www._steer TXT "v=steer2; policy=failover; order=fra+dub,iad; check=db"`, "error steer-tags: fra+dub could return two writable nodes"},
		{record("order=fra; country=EU") + policy, "warning steer-country: country=EU matches no member state"},
		{record("order=fra; group=EU; country=EU") + policy, ""},
		{record("order=fra,dbu") + policy, `error steer-site-unknown: site "dbu" of map "m" not found; did you mean dub?`},
		{`a._node TXT "v=node2; target=a.test."` + "\n" + `p._steer TXT "v=steer2; pool=a; check=none"`, "error steer-no-records: cannot steer p.example.: the name does not exist; add an ordinary CNAME"},
		{`a._node TXT "v=node2; target=a.test."` + "\np CNAME www\n" + `p._steer TXT "v=steer2; policy=failover; order=a; check=none"`, "error steer-cname-owner: the name is a CNAME and has no addresses to steer; add pool=a"},
		{"p CNAME www\n" + `p._steer TXT "v=steer2; pool=a; check=none"`, `error steer-node-unknown: node "a" not found`},
		{"p CNAME www\n" + `a._node TXT "v=node2; addr=192.0.2.1"` + "\n" + `p._steer TXT "v=steer2; pool=a; check=none"`, `error steer-tags: node "a" has addresses, but pool= needs a host`},
		{`a._node TXT "v=node2; target=a.test."` + "\n" + `www._steer TXT "v=steer2; pool=a; check=none"`, "error steer-no-records: the name has no CNAME for servers that do not steer"},
	} {
		_, problems := steer.Compile(zoneOf(t, mapped+tt.zone+"\n"), steer.Options{Rankings: k, Advise: advice.Check})
		var got []string
		for _, p := range problems {
			if p.Rule != steer.RuleOneFamily && (p.Rule != steer.RuleUnused || strings.Contains(p.Text, "map")) {
				got = append(got, map[bool]string{false: "error ", true: "warning "}[p.Warning]+p.Rule+": "+p.Text+"; "+p.Remedy)
			}
		}
		if len(got) > 1 || (tt.want == "") != (got == nil) || !strings.HasPrefix(strings.Join(got, ""), tt.want) {
			t.Errorf("%s\ngot %q, want %q", tt.zone, got, tt.want)
		}
	}
}

// An import splits a data centre by address family, and joins the parts again.
func TestJoinedSitesHaveBothFamilies(t *testing.T) {
	const zone = top + `four._site TXT "v=site1; net=192.0.2.0/24"
six._site TXT "v=site1; net=2001:db8::/32"
www A 192.0.2.1
www AAAA 2001:db8::1
www._steer TXT "v=steer2; policy=nearest; map=m; check=none"
`
	for order, want := range map[string]bool{"four+six": false, "four,six": true} {
		_, problems := steer.Compile(zoneOf(t, zone+`m._map TXT "v=map1; order=`+order+"\"\n"), steer.Options{Advise: advice.Check})
		if slices.ContainsFunc(problems, func(p steer.Problem) bool { return p.Rule == steer.RuleOneFamily }) != want {
			t.Errorf("order=%s: Compile reports %v, want a warning about one family: %t", order, problems, want)
		}
	}
}

// answer returns the stage and the addresses of www for a client.
func (c *cluster) answer(t *testing.T, client string) string {
	t.Helper()
	c.ask(netip.MustParseAddr(client), 0)
	res := c.chooser.Address(&c.moment, c.rule(t, "www", wire.TypeA), steer.V4, nil)
	list := picked(c.addrs(t, "www", steer.V4), res)
	slices.SortFunc(list, netip.Addr.Compare)
	return fmt.Sprint(res.Stage, list)
}

// A copy whose map is broken or missing must not give confined clients other sites, not even under
// the name's previous policy.
func TestBrokenMapInCopy(t *testing.T) {
	k := rankings(tableOf(t, t.TempDir(), mappedPlaces))
	for _, tt := range []struct {
		zone    string
		blocked bool
	}{
		{`m._map TXT "v=map1; order=par; only=yes; group=EU"`, true},
		{`m._map TXT "v=map1; order=fra; only=true; group=EU"`, true},
		{"", true},
		{`m._map TXT "v=map1; order=par"`, false},
	} {
		z := zoneOf(t, mapped+tt.zone+"\n"+`www._steer TXT "v=steer2; policy=nearest; map=m; check=none"`+"\n")
		p, _ := steer.Compile(z, steer.Options{Rankings: k, Lenient: true, Last: func([]byte) []steer.FallbackPolicy {
			return []steer.FallbackPolicy{{Text: "v=steer2; policy=nearest; check=none"}}
		}})
		c := &cluster{z, p, steer.NewChooser(), *p.AllUp()}
		if blocked := c.answer(t, "10.1.0.1") == "invalid-policy []"; blocked != tt.blocked {
			t.Errorf("%s: blocked is %t", tt.zone, blocked)
		}
	}
}

// A record whose only selector is of a later release must not become the map's default.
func TestUnknownSelector(t *testing.T) {
	z := zoneOf(t, mapped+`m._map TXT "v=map1; order=dub; city=Cork"
m._map TXT "v=map1; order=iad"
www._steer TXT "v=steer2; policy=nearest; map=m; check=none"
`)
	p, _ := steer.Compile(z, steer.Options{Rankings: noWorld(t), Lenient: true})
	c := &cluster{z, p, steer.NewChooser(), *p.AllUp()}
	if got := c.answer(t, "10.1.0.1"); got != "normal [192.0.2.33]" {
		t.Errorf("with an unknown selector in the map, the answer is %q, want normal [192.0.2.33]", got)
	}
}

// A map of another zone follows new geolocation data, and its net= matches embedded IPv4 addresses.
func TestBorrowedMap(t *testing.T) {
	k := rankings(tableOf(t, t.TempDir(), mappedPlaces))
	lender := zoneOf(t, strings.Replace(mapped, "example.", "infra.test.", 1)+`m._map TXT "v=map1; order=dub; country=DE; asn=1; net=198.51.100.0/24"
m._map TXT "v=map1; order=iad"
`)
	z := zoneOf(t, top+"www A 192.0.2.1\nwww A 192.0.2.17\nwww A 192.0.2.33\n"+`www._steer TXT "v=steer2; policy=nearest; map=m; with=infra.test; check=none"`+"\n")
	o := steer.Options{Rankings: k, WithCache: &steer.WithCache{}, With: func(wire.Domain) *zone.Zone { return lender }}
	p, _ := steer.Compile(z, o)
	o.Advise = advice.Check
	if _, problems := steer.Compile(z, o); problems != nil { // asn=1 is for the other zone's check to report
		t.Fatalf("checking a zone that uses another's map gives %v, want no problems", problems)
	}
	c := &cluster{z, p, steer.NewChooser(), *p.AllUp()}
	want := func(last string, clients ...string) {
		t.Helper()
		for _, client := range clients {
			if got := c.answer(t, client); got != "normal [192.0.2."+last+"]" {
				t.Errorf("%s gets %s, want 192.0.2.%s", client, got, last)
			}
		}
	}
	want("17", "10.1.0.1", "198.51.100.7", "2002:c633:6407::1", "64:ff9b::a01:1")
	want("33", "10.2.0.1", "10.3.0.1", "2002:c633:6507::1")
	k.SetTable(tableOf(t, t.TempDir(), "prefix,country\n10.2.0.0/16,DE\n"), func(f func()) { f() })
	want("17", "10.2.0.1", "198.51.100.7")
	want("33", "10.1.0.1")
}

// With only=yes, empty=hold keeps the last live site of those listed, however long others stay up.
func TestHoldWithinListedSites(t *testing.T) {
	c := serve(t, mapped+`m._map TXT "v=map1; order=fra,dub; only=yes; group=EU"
www._steer TXT "v=steer2; policy=nearest; map=m; check=web; empty=hold"
`, rankings(tableOf(t, t.TempDir(), mappedPlaces)))
	var states []*steer.RuleState
	at := time.Unix(1_700_000_000, 0)
	for _, down := range [][]string{nil, {"192.0.2.1"}, {"192.0.2.1"}, {"192.0.2.1", "192.0.2.17"}, {"192.0.2.1", "192.0.2.17"}, {"192.0.2.1", "192.0.2.17"}} {
		c.down(down...)
		at = at.Add(time.Hour)
		states, _ = c.follow(c.program.Inherit(states), at)
	}
	if got := c.answer(t, "10.1.0.1"); got != "held [192.0.2.17]" || !states[0].Stored() {
		t.Errorf("the answer is %s, stored %t; want held [192.0.2.17], stored", got, states[0].Stored())
	}
}

// alias returns the CNAME of a name for a client in Germany, or else the stage.
func (c *cluster) alias(t *testing.T, name string) string {
	t.Helper()
	c.ask(netip.MustParseAddr("10.1.0.1"), 0)
	records, res := c.chooser.Alias(&c.moment, c.rule(t, name, wire.TypeCNAME), nil)
	if target, _, ok := wire.NextRecord(records); ok {
		return wire.NameString(target)
	}
	return res.Stage.String()
}

func TestCNAMEObeysHealth(t *testing.T) {
	const policy = `c CNAME plain.test.
eu A 192.0.2.1
eu A 192.0.2.2
c._steer TXT "v=steer2; policy=failover; order=fra,iad; cname=fra:eu; cname=iad:h192-0-2-33.test.; check=web; `
	all := "192.0.2.1 192.0.2.2 192.0.2.33"
	for _, tt := range []struct {
		tags string
		// steps alternates the addresses that are down with the answer. Each step takes a minute.
		steps []string
	}{
		{"", []string{"", "eu.example.", "192.0.2.1", "eu.example.", "192.0.2.1 192.0.2.2", "h192-0-2-33.test.", all, "h192-0-2-33.test.", "", "eu.example."}},
		{"floor=100%", []string{"192.0.2.1", "h192-0-2-33.test.", "192.0.2.1 192.0.2.33", "eu.example."}},
		{"floor=2", []string{"192.0.2.1", "h192-0-2-33.test."}},
		{"failback=90s", []string{"192.0.2.1 192.0.2.2", "h192-0-2-33.test.", "", "h192-0-2-33.test.", "", "h192-0-2-33.test.", "", "eu.example."}},
		{"failback=manual", []string{"", "eu.example.", "192.0.2.1 192.0.2.2", "h192-0-2-33.test.", "", "h192-0-2-33.test."}},
		{"empty=none", []string{all, "nothing"}},
		{"empty=sorry.test.", []string{all, "sorry.test."}},
	} {
		c := serve(t, mapped+policy+tt.tags+"\"\n", noWorld(t))
		var states []*steer.RuleState
		for i := 0; i < len(tt.steps); i += 2 {
			c.judge(func(a netip.Addr, _ string) health.State {
				return map[bool]health.State{false: health.Up, true: health.Down}[slices.Contains(strings.Fields(tt.steps[i]), a.String())]
			})
			states, _ = c.follow(c.program.Inherit(states), time.Unix(1_700_000_000+30*int64(i), 0))
			if got := c.alias(t, "c"); got != tt.steps[i+1] {
				t.Errorf("%s, step %d: %s, want %s", tt.tags, i/2, got, tt.steps[i+1])
			}
		}
	}
}

// When nothing is live, empty= applies to clients of unknown location too, since its answer has scope 0.
func TestEmptyForUnlocatedAlias(t *testing.T) {
	c := serve(t, mapped+"c CNAME plain.test.\n"+`c._steer TXT "v=steer2; policy=nearest; cname=fra:a.test.; empty=sorry.test.; check=none"`+"\n", noWorld(t))
	ordinary := c.alias(t, "c")
	c.drain(func(string, bool) bool { return true })
	if got := c.alias(t, "c"); ordinary != "normal" || got != "sorry.test." {
		t.Errorf("the CNAME gives %s and then %s, want normal and then sorry.test.", ordinary, got)
	}
}

// Hosts are probed under the steered name, and a node's overrides win over its site's.
func TestProbedAs(t *testing.T) {
	c := serve(t, strings.Replace(mapped, "at=50.11,8.68", "check-port=8443; check-path=/site; check-port=smtp:26", 1)+`
smtp._check TXT "v=check2; type=smtp"
one._node TXT "v=node2; addr=192.0.2.1; check-path=/node; check-host=origin"
a._node TXT "v=node2; target=a.test."
b._node TXT "v=node2; target=b.test.; site=fra; check-host=b.test."
in._node TXT "v=node2; target=in; site=fra; check-port=9000; check-host=node.test."
in A 192.0.2.2
tls._check TXT "v=check2; type=tcp; port=1; tls=yes"
inner CNAME in
inner._steer TXT "v=steer2; pool=in,b; check=tls"
shop CNAME a.test.
shop._steer TXT "v=steer2; pool=a,b; check=web"
www._steer TXT "v=steer2; check=web,smtp"
`, noWorld(t))
	var got []string
	for _, target := range c.program.Targets {
		k := c.program.Checks[target.Check]
		got = append(got, strings.Join(strings.Fields(fmt.Sprintln(target.Name(), k.Port, k.Path, k.Host, k.SNI)), " "))
	}
	slices.Sort(got)
	if want := []string{
		"192.0.2.1 26", "192.0.2.1 8443 /node origin.example origin.example", "192.0.2.17 25", "192.0.2.17 443 / www.example www.example",
		"192.0.2.2 9000 node.test", "192.0.2.33 25", "192.0.2.33 443 / www.example www.example",
		"a.test. 443 / shop.example shop.example", "b.test. 8443 /site b.test b.test", "b.test. 8443 b.test",
	}; !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// Names that share policies each get those for the types that they have.
func TestApexSharesAndSteersMX(t *testing.T) {
	const zone = mapped + "@ A 192.0.2.1\n@ MX 10 www\n"
	const policies = `%[1]s TXT "v=steer2; policy=nearest; check=none"` + "\n" + `%[1]s TXT "v=steer2; type=MX; check=web"` + "\n%[2]s CNAME %[1]s\n"
	for _, text := range []string{fmt.Sprintf(policies, "www._steer", "_steer"), fmt.Sprintf(policies, "_steer", "www._steer")} {
		c := serve(t, zone+text, noWorld(t))
		if c.rule(t, "", wire.TypeMX); !c.rule(t, "", wire.TypeA).Ranks() || !c.rule(t, "www", wire.TypeA).Ranks() || len(c.program.Rules()) != 3 {
			t.Errorf("%s has %d rules", text, len(c.program.Rules()))
		}
	}
	if p, _ := steer.Compile(zoneOf(t, zone+fmt.Sprintf(policies, "www._steer", "ns1._steer")), steer.Options{}); p != nil {
		t.Error("a policy for MX records that no name has is accepted")
	}
}

func TestDrainOfOneName(t *testing.T) {
	c := serve(t, mapped+`one._node TXT "v=node2; addr=192.0.2.1"
api A 192.0.2.1
api._steer TXT "v=steer2; check=none"
www._steer TXT "v=steer2; check=none"
`, noWorld(t))
	now := time.Unix(1_700_000_000, 0)
	for _, tt := range []struct{ name, owner, want string }{
		{"fra", "www.example.", "192.0.2.17 192.0.2.33"},
		{"one", "www.example.", "192.0.2.17 192.0.2.33"},
		{"192.0.2.1", "www.example.", "192.0.2.17 192.0.2.33"},
		{"192.0.2.17", "www.example.", "192.0.2.1 192.0.2.33"},
		{"fra", "api.example.", "192.0.2.1 192.0.2.17 192.0.2.33"},
	} {
		set, until := c.program.DrainedBy(steer.IndexDrains(health.Drains{{Name: tt.name, Owner: tt.owner, From: now, Until: now.Add(time.Minute)}}, now))
		c.moment.Drained = set
		if got := c.answer(t, "10.1.0.1"); got != "normal ["+tt.want+"]" {
			t.Errorf("draining %s for %s gives %s, want normal [%s]", tt.name, tt.owner, got, tt.want)
		}
		if ends := until[c.rule(t, "www", wire.TypeA).Number] != 0; ends != (tt.owner == "www.example.") {
			t.Errorf("%s for %s: the TTL of www is capped: %t", tt.name, tt.owner, ends)
		}
	}
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkLargeMap compiles 100,000 net= prefixes over the built-in geolocation data. That should take
// at most 1 s and keep at most 50 MiB.
func BenchmarkLargeMap(b *testing.B) {
	table, err := geo.Load(geo.Options{BuiltIn: builtin.World, Centre: country.Centre, Continent: country.Continent})
	if err != nil {
		b.Fatal(err)
	}
	for _, each := range []int{1, 1000} {
		var text strings.Builder
		for i := 0; i < 100_000; i += each {
			record := "v=map1; order=" + []string{"fra", "dub,iad", "iad"}[i/each%3]
			for n := i; n < i+each; n++ {
				record += fmt.Sprintf("; net=%d.%d.%d.0/24", 1+n%199, n/199%256, 7*(n/199/256))
			}
			fmt.Fprintf(&text, "part%d.m._map TXT %s\n", i/1000, txt(record))
		}
		z := zoneOf(b, mapped+text.String()+`www._steer TXT "v=steer2; policy=nearest; map=m; check=none"`+"\n")
		b.Run(fmt.Sprint(each, "-per-record"), func(b *testing.B) {
			var before, after runtime.MemStats
			var p *steer.Program
			runtime.GC()
			runtime.ReadMemStats(&before)
			began := cpuTime()
			for b.Loop() {
				var problems []steer.Problem
				if p, problems = steer.Compile(z, steer.Options{Rankings: rankings(table)}); p == nil {
					b.Fatalf("compiling the steering: %v", problems)
				}
			}
			b.ReportMetric((cpuTime()-began).Seconds()/float64(b.N), "CPU-s/op")
			runtime.GC()
			runtime.ReadMemStats(&after)
			b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/(1<<20), "MiB-kept")
			runtime.KeepAlive(p)
		})
	}
}
