package steer_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/geo"
	"geodns/internal/geo/country"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
	"geodns/internal/steer"
	"geodns/internal/steer/advice"
	"geodns/internal/steer/failoversync"
	"geodns/tests/harness/suite"
)

// setting is a steered name to which a tag is added.
type setting struct {
	owner, records string
	tags           string // of the policy
}

// effectRow adds a tag to the first record of its kind. needs is added with and without it.
type effectRow struct{ record, tag, needs string }

var effectRows = []effectRow{
	{"steer", "type=A", ""},
	{"steer", "policy=nearest", ""},
	{"steer", "order=nyc,lon", ""},
	{"steer", "failover=manual", "failback=manual"},
	{"steer", "failback=manual", ""},
	{"steer", "failback=10m", ""},
	{"steer", "lead=self", "failback=manual"},
	{"steer", "default=nyc", ""},
	{"steer", "default=tyo", ""},
	{"steer", "country=GB:nyc", ""},
	{"steer", "country=GB:tyo", ""},
	{"steer", "check=web", ""},
	{"steer", "floor=100%", ""},
	{"steer", "empty=none", ""},
	{"steer", "empty=hold", ""},
	{"steer", "empty=203.0.113.9", ""},
	{"steer", "empty=2001:db8::9", "type=A"},
	{"steer", "empty=ns1", ""},
	{"steer", "pick=weighted", ""},
	{"steer", "pick=sticky", ""},
	{"steer", "pick=sticky", "answers=1"},
	{"steer", "weight=9@a", ""},
	{"steer", "weight=9@192.0.2.2", ""},
	{"steer", "weight=9@lon", ""},
	{"steer", "weight=9@tyo", ""},
	{"steer", "answers=1", ""},
	{"steer", "backup=forwards", ""},
	{"steer", "backup=delivers", ""},
	{"steer", "cname=tyo:asia.cdn.test.", ""},
	{"steer", "ttl=60", ""},
	{"steer", "ttl=5-30", ""},
	{"steer", "ramp=30m", ""},
	{"steer", "with=other.test", ""},
	{"steer", "must=ramp", ""},
	{"steer", "map=m", ""},
	{"steer", "pool=cdn1,cdn2", ""},
	{"map", "order=lon+nyc", "country=US"},
	{"map", "only=yes", "order=nyc; country=US"},
	{"map", "net=10.0.0.0/16", "order=nyc; country=FR"},
	{"map", "asn=64500", "order=lon; country=FR"},
	{"map", "subdivision=US-NY", "order=lon; country=FR"},
	{"map", "country=GB", "order=nyc; country=FR"},
	{"map", "group=EU", "order=nyc; country=FR"},
	{"map", "continent=NA", "order=lon; country=FR"},
	{"map", "must=only", "order=nyc"},
	{"site", "check-port=81", ""},
	{"site", "check-host=origin", ""},
	{"site", "check-path=web:/up", ""},
	{"node", "check-port=writer:81", ""},
	{"node", "check-host=web:origin", ""},
	{"node", "check-path=/up", ""},
	{"node", "target=cdn.test.", ""},
	{"site", "net=198.51.100.2/32", ""},
	{"site", "subdivision=US-NY", ""},
	{"site", "country=US", ""},
	{"site", "asn=64500", ""},
	{"site", "continent=NA", ""},
	{"site", "drain=yes", ""},
	{"site", "capacity=100", ""},
	{"site", "fleet-capacity=100", ""},
	{"site", "must=drain", ""},
	{"node", "addr=192.0.2.2", ""},
	{"node", "probe=198.51.100.1", ""},
	{"node", "need=2", "probe=192.0.2.1; probe=198.51.100.1; probe-addr=no"},
	{"node", "probe-addr=no", "probe=198.51.100.1"},
	{"node", "weight=9", ""},
	{"node", "site=nyc", ""},
	{"node", "drain=yes", ""},
	{"node", "capacity=100", ""},
	{"node", "fleet-capacity=100", ""},
	{"node", "must=drain", ""},
}

// shownTags are not about answers, or not only: the status page and its map show them with every
// policy.
var shownTags = []string{"site at", "site name"}

// holdsAlready reports whether a row asks for what the setting does anyway, so that silence is right.
func (row effectRow) holdsAlready(s setting) bool {
	has := func(text string) bool { return strings.Contains(s.tags, text) }
	nodes, alias, failover := has("order=a,"), has("cname=") || has("pool="), has("policy=failover")
	switch row.record + " " + row.tag {
	case "steer answers=1":
		return nodes || alias
	case "steer backup=forwards":
		return true
	case "steer backup=delivers":
		return !strings.Contains(s.records, "MX 20") // without a backup, nothing is kept for one
	case "steer empty=hold":
		return failover
	case "steer failback=manual", "steer lead=self":
		return has("check=writer")
	case "site net=198.51.100.2/32", "node site=nyc", "node addr=192.0.2.2":
		return nodes || alias // these only assign addresses to sites and nodes
	}
	return false
}

// settings returns the combinations of records and policies.
// The sample has every pair of kind, policy and further tags at least once, and rest has the other combinations.
func settings() (sample, rest []setting) {
	const hosts = "h1 A 192.0.2.1\nh2 A 192.0.2.2\nh3 A 198.51.100.1\nh4 A 198.51.100.2\n"
	const addresses = "@ A 192.0.2.1\n@ A 192.0.2.2\n@ A 198.51.100.1\n@ A 198.51.100.2\n@ AAAA 2001:db8:1::1\n@ AAAA 2001:db8:1::2\n@ AAAA 2001:db8:2::1\n"
	for i, kind := range []setting{
		{"www", addresses, ""},
		{"*", addresses, ""},
		{"www", "@ A 203.0.113.1\n@ A 203.0.113.2\n@ AAAA 2001:db8:3::1\n", ""},
		{"www", hosts + "@ MX 10 h1\n@ MX 10 h2\n@ MX 20 h3\n@ MX 20 h4\n", "; type=MX"},
		{"www", "@ MX 10 a.mail.test.\n@ MX 10 b.mail.test.\n", "; type=MX"},
		{"_sip._tcp", hosts + "@ SRV 1 1 5060 h1\n@ SRV 1 1 5060 h2\n@ SRV 1 1 5060 h3\n@ SRV 2 1 5060 h4\n", "; type=SRV"},
		{"www", hosts + "@ CNAME h2\n", "; cname=lon:h1; cname=nyc:h3"},
		{"www", "@ CNAME cdn.test.\n", "; pool=cdn1,cdn2,cdn3"},
	} {
		for j, policy := range []string{"", "; policy=nearest", "; policy=nearest; map=m", "; policy=failover; order=lon,nyc", "; policy=failover; order=a,198.51.100.1"} {
			records := kind.records
			if _, order, ok := strings.Cut(policy, "order="); ok { // a decision for secondaries to follow
				records += kind.owner + `._state TXT "v=state1; active=` + strings.Split(order, ",")[0] + "\"\n"
			}
			for k, more := range []string{"", "; check=web", "; check=writer", "; pick=weighted; answers=1; check=web", "; pick=sticky; answers=1; check=web"} {
				s := setting{kind.owner, strings.ReplaceAll(records, "@ ", kind.owner+" "), kind.tags + policy + more}
				switch {
				case kind.owner == "*" && more != "; check=web":
				case i < 2 || (i+j+k)%5 == 0:
					sample = append(sample, s)
				default:
					rest = append(rest, s)
				}
			}
		}
	}
	return sample, rest
}

// text returns the setting's zone, with tags added to one record.
func (s setting) text(kind string, tags ...string) string {
	add := map[string]string{kind: "; " + strings.Join(tags, "; ")}
	return top + s.records + fmt.Sprintf(`%s._steer TXT "v=steer2%s"
lon._site TXT "v=site1; net=192.0.2.0/24; net=2001:db8:1::/48; at=51.51,-0.13%s"
nyc._site TXT "v=site1; net=198.51.100.0/24; net=2001:db8:2::/48; at=40.71,-74.01"
tyo._site TXT "v=site1; at=35.68,139.69"
a._node TXT "v=node2; addr=192.0.2.1; addr=2001:db8:1::1%s"
cdn1._node TXT "v=node2; target=h192-0-2-1.test.; site=lon"
cdn2._node TXT "v=node2; target=h192-0-2-2.test.; site=lon"
cdn3._node TXT "v=node2; target=h198-51-100-1.test.; site=nyc"
m._map TXT "v=map1; order=nyc; country=AU; net=10.2.0.0/16"
m._map TXT "v=map1%s"
web._check TXT "v=check2; type=http; host=www"
writer._check TXT "v=check2; type=mysql; use=db; role=writable"
`, s.owner, orCheckNone(s.tags+add["steer"]), add["site"], add["node"], cmp.Or(add["map"], "; order=lon; country=JP"))
}

// conduct plays outages, drains and overload, and returns every answer to clients of known location
// and to those of unknown location.
func (c *cluster) conduct(t *testing.T) (answers [2]string) {
	var out [2]strings.Builder
	var remembered []*steer.RuleState
	now := time.Unix(1_700_000_000, 0)
	for i, step := range []struct {
		down, drained string // prefixes of addresses; names
		lost          bool   // this server is a secondary that cannot reach its primary
	}{
		{},
		{down: "192.0.2.1"},
		{},
		{down: "192.0.2.2 198.51.100.1"},
		{down: "192.0.2.2 198. 2001:db8:2 203.0.113.1"},
		{down: "19 20"},
		{},
		{},
		{drained: "a cdn1"},
		{drained: "lon 203.0.113.1"},
		{},
		{drained: "lon nyc 203.0.113.1 203.0.113.2"},
		{},
		{down: "198. 2001:db8:2"},
		{lost: true},
		{lost: true, down: "192. 2001:db8:1"},
		{lost: true, down: "198. 2001:db8:2"},
		{lost: true, drained: "lon"},
		{lost: true, drained: "nyc"},
	} {
		states, troubled := make([]health.State, len(c.program.Targets)), make([]bool, len(c.program.Targets))
		b := *c.moment.LiveProgram
		b.Slots, b.Copy = nil, step.lost
		for slot, target := range c.program.Targets {
			b.Slots, states[slot] = append(b.Slots, uint32(slot)), health.Up
			if slices.ContainsFunc(strings.Fields(step.down), func(p string) bool { return strings.HasPrefix(addrOf(target).String(), p) }) {
				states[slot], troubled[slot] = health.Down, true
			}
		}
		if step.lost {
			b.Link = failoversync.Lost
		}
		b.Drained = c.program.DrainedUnits(strings.Fields(step.drained))
		c.moment.LiveProgram, c.moment.Verdicts = &b, healthtest.Verdicts(states, troubled)
		if i == 7 {
			c.spill(map[string]float64{"lon": 0.2, "a": 0.2})
		}
		remembered, _ = c.follow(c.program.Inherit(remembered), now.Add(time.Duration(i)*time.Minute))
		for n := range 9 { // in London or Berlin, in New York and nowhere
			for _, r := range c.program.Rules() {
				c.ask(netip.AddrFrom4([4]byte{10, byte(n % 3), byte(n + 9*i), 1}), uint64(n+9*i)*0x9e3779b97f4a7c15)
				c.describe(&out[n%3/2], r)
			}
		}
	}
	for _, target := range c.program.Targets { // a probe of something else changes the answers too
		if k := c.program.Checks[target.Check]; k.Port == 81 || k.Host == "origin.example" || k.Path == "/up" {
			out[0].WriteString(k.String())
		}
	}
	if out[0].Len() == 0 {
		t.Fatal("nothing was answered")
	}
	return [2]string{out[0].String(), out[1].String()}
}

// describe writes the records and TTLs that a rule answers with.
func (c *cluster) describe(w *strings.Builder, r *steer.Rule) {
	put := func(res steer.Result, all int) {
		if res.Stage.HasOwnRecords() {
			res.Stage = steer.Normal // clients see only the records
		}
		// Resolvers shuffle an answer, so its order does not count.
		records := slices.Sorted(slices.Values(res.Pick))
		if len(records) == all {
			records = nil
		}
		w.Write([]byte{byte(res.Stage), byte(r.TTL(300, res.Unsteady)), byte(len(records))})
		for _, i := range records {
			w.WriteByte(byte(i))
		}
	}
	switch r.Kind() {
	case steer.Aliases:
		records, res := c.chooser.Alias(&c.moment, r, nil)
		w.Write(records)
		put(res, 0)
	case steer.Targets:
		put(c.chooser.FilterHosts(&c.moment, r, nil), 0)
	default:
		for _, f := range []steer.Family{steer.V4, steer.V6} {
			if r.Steers(typeOf(f)) {
				put(c.chooser.Address(&c.moment, r, f, nil), len(c.moment.Members(r, typeOf(f))))
			}
		}
	}
}

// Every tag, with every policy, pick, kind of check and kind of record, is refused, or changes the
// answers, or gets a warning that the status also shows. A tag that changes the answers gets none.
func TestEveryTagWorksOrWarns(t *testing.T) {
	suite.Slow(t)
	sample, rest := settings()
	t.Run("sample", func(t *testing.T) { tryEveryTag(t, sample) })
	t.Run("rest", func(t *testing.T) {
		suite.Extra.Only(t)
		tryEveryTag(t, rest)
	})
}

func tryEveryTag(t *testing.T, list []setting) {
	file := filepath.Join(t.TempDir(), "networks.csv")
	if err := os.WriteFile(file, []byte("prefix,country,subdivision,asn,lat,lon\n10.0.0.0/16,GB,,,51.5,0\n10.0.128.0/17,DE,,,52.5,13\n10.1.0.0/16,US,US-NY,64500,40.7,-74\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	table, err := geo.Load(geo.Options{Networks: file, Continent: country.Continent})
	if err != nil {
		t.Fatal(err)
	}
	k, chooser := rankings(table), steer.NewChooser()
	other := zoneOf(t, strings.Replace(top, "example.", "other.test.", 1))
	compile := func(text string) (c *cluster, warnings []string) {
		z := zoneOf(t, text)
		p, problems := steer.Compile(z, steer.Options{Rankings: k, With: func(wire.Domain) *zone.Zone { return other }})
		if p == nil {
			return nil, nil
		}
		var idle advice.IdleDeclarations
		idle.Add(p)
		for _, x := range idle.Problems() {
			warnings = append(warnings, x.Text)
		}
		for _, x := range problems {
			if x.Rule != steer.RuleStray {
				warnings = append(warnings, x.Text)
				if p.IgnoredTag() == nil {
					t.Errorf("the status omits %q", x.Text)
				}
			}
		}
		return &cluster{z, p, chooser, *p.AllUp()}, warnings
	}
	outcomes, failures := map[string]int{}, map[effectRow]int{}
	for _, s := range list {
		plain, plainWarnings := compile(s.text(""))
		if plain == nil || slices.ContainsFunc(plainWarnings, func(w string) bool { return strings.Contains(w, "no record at site") }) {
			continue
		}
		plainAnswers := plain.conduct(t)
		for _, row := range effectRows {
			if row.record == "map" && !strings.Contains(s.tags, "map=") {
				continue // steer-unused
			}
			c, warnings := compile(s.text(row.record, row.needs, row.tag))
			if c == nil {
				outcomes["refused"]++
				continue
			}
			if row.record == "site" && len(c.program.Sites) == 0 || row.record == "node" && !slices.ContainsFunc(c.program.Nodes, func(n steer.Node) bool { return n.Name == "a" }) {
				continue // the whole declaration is unused, which is steer-unused
			}
			before, known := plainAnswers, plainWarnings
			if row.needs != "" && row.tag != "order=lon+nyc" {
				var base *cluster
				if base, known = compile(s.text(row.record, row.needs)); strings.HasPrefix(row.tag, "need=") {
					known = plainWarnings // the warning about probe= covers need=
				}
				before = base.conduct(t)
			}
			after := c.conduct(t)
			warned := slices.ContainsFunc(warnings, func(w string) bool { return !slices.Contains(known, w) })
			wrong := ""
			switch {
			// A last resort of the wrong family acts like empty=none.
			case warned && after[0] != before[0] && row.tag != "empty=2001:db8::9":
				wrong = fmt.Sprintf("changes the answers, but gets %q", warnings)
			case warned:
				outcomes["warned"]++
			case after != before:
				outcomes["works"]++
			case row.holdsAlready(s):
				outcomes["holds already"]++
			default:
				wrong = "is accepted and ignored"
			}
			if wrong != "" {
				if failures[row]++; failures[row] <= 3 {
					t.Errorf("_%s %s with %q (%.24q) %s", row.record, row.tag, s.tags, s.records, wrong)
				}
			}
		}
	}
	if t.Log(outcomes); outcomes["works"] == 0 || outcomes["warned"] == 0 {
		t.Errorf("the outcomes are %v, want some tags that work and some that give a warning", outcomes)
	}
}

// A new tag needs a row above. The tags of checks have their table in package steertxt.
func TestEveryTagHasRow(t *testing.T) {
	for _, doc := range steertxt.Tags() {
		has := slices.ContainsFunc(effectRows, func(r effectRow) bool { return r.record == doc.Record && strings.HasPrefix(r.tag, doc.Tag+"=") })
		if !has && doc.Tag != "v" && doc.Record != "state" && doc.Record != "check" && !slices.Contains(shownTags, doc.Record+" "+doc.Tag) {
			t.Errorf("%s= of _%s records has no row in effectRows", doc.Tag, doc.Record)
		}
	}
}
