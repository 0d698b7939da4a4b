package prepublish

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/tests/harness/suite"
)

// checkFileHold submits a change of example.zone in every way. Only a file may be held, and that fails a pull.
func (e *edit) checkFileHold(isHeld bool) {
	e.t.Helper()
	want := accepted
	if isHeld {
		want = refused
	}
	r := e.start(false)
	for way, got := range map[string]outcome{
		"a file": r.loadFiles(e.after), "a signed file": e.byFile(true), "geodns pull": e.byPull(),
		"geodns diff": e.byDiff(e.install(e.before), e.install(e.after)),
	} {
		if got != want {
			e.t.Errorf("by %s: got %s, want %s; the file has the findings %v", way, got, want, r.lastFile.Findings)
		}
	}
	if got := e.byCheck(); isHeld && got != refused {
		e.t.Errorf("by geodns check: got %s, want %s", got, refused)
	}
}

func lookups(n int) string { return strings.Repeat("a:host.invalid ", n) }

func grant(zone, limits string) string {
	return "keys: [{name: k, algorithm: hmac-sha256, secret: c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0MTI=}]\n" +
		"zone: {" + zone + ": {updates: [{key: k, " + limits + "}]}}\n"
}

func TestEditThatBreaksSPF(t *testing.T) {
	suite.Slow(t)
	var (
		good     = spfAt("@", "ip4:192.0.2.25 -all")
		typo     = spfAt("@", "ipv4:192.0.2.25 -all")
		shared   = spfAt("_spf", "ip4:192.0.2.25")
		includer = spfAt("@", "include:_spf.example -all")
	)
	for _, tt := range []struct {
		name, settings, kept, brand, from, to string
		held                                  bool
	}{
		{name: "a typo", from: good, to: typo, held: true},
		{name: "a typo in a first record", to: typo, held: true},
		{name: "a second record", kept: good, to: spfAt("@", "include:news.invalid ~all"), held: true},
		{name: "lost spaces", from: good, to: strings.ReplaceAll(good, `"`, ""), held: true},
		{name: "an equals sign", from: good, to: strings.Replace(good, "ip4:", "ip4=", 1), held: true},
		{name: "a mistyped version", from: good, to: strings.Replace(good, "spf1", "sfp1", 1), held: true},
		{name: "a missing target", from: good, to: includer, held: true},
		{name: "a deleted target", kept: includer, from: shared, held: true},
		{name: "a loop", kept: includer, from: shared, to: spfAt("_spf", "redirect=_spf.example"), held: true},
		{name: "an eleventh look-up", from: spfAt("@", lookups(10)), to: spfAt("@", lookups(11)), held: true},
		{name: "a third empty look-up", kept: spfAt("@", "a mx a:out.example -all"), from: "out A 192.0.2.25", held: true},
		{name: "another zone's target is renamed", brand: includer, from: shared, to: spfAt("_spf2", "ip4:192.0.2.25"), held: true},
		{name: "another zone's target gets a CNAME", brand: includer, from: shared, to: "_spf CNAME ns1", held: true},
		{
			name: "another zone's eleventh look-up", from: shared, to: spfAt("_spf", lookups(1)), held: true,
			brand: spfAt("news", lookups(8)+"include:_spf.brand") + spfAt("_spf", "include:_spf.example"),
		},
		{name: "a new pointer to an old typo", brand: spfAt("_spf", "-al"), from: good, to: spfAt("@", "include:_spf.brand -all"), held: true},
		{name: "a typo beside an old fault", from: includer, to: strings.Replace(includer, "-all", "-al", 1), held: true},
		{name: "a grant for other names", settings: grant("example", "names: [home]"), from: good, to: includer, held: true},

		{name: "a target that a grant names", settings: grant("example", "names: [_spf]"), from: good, to: includer},
		{name: "hosts that a grant names", settings: grant("example", `names: ["*.dyn"]`), to: spfAt("@", "a mx a:x.dyn.example -all")},
		{name: "a hosted record", kept: oneMailServer, from: good, to: spfAt("@", "include:hosted.invalid -all")},
		{name: "a shared record nobody uses", from: shared},
		{name: "a renamed target and its pointer", from: includer + shared, to: strings.ReplaceAll(includer+shared, "_spf", "_spf2")},
		{name: "a deleted record", from: good},
		{name: "an unknown modifier", from: good, to: spfAt("@", "ip4:192.0.2.25 ra=abuse -all")},
		{name: "a Sender ID record", from: good, to: strings.Replace(good, "v=spf1", "spf2.0/pra", 1)},
		{name: "a copy that is switched off", kept: good, to: strings.Replace(good, "v=spf1", "#v=spf1", 1)},
		{name: "an old typo and a new host", kept: typo, to: "new A 192.0.2.7"},
		{name: "an old typo and a new sender", from: typo, to: strings.Replace(typo, "-all", "ip4:192.0.2.26 -all", 1)},
		{name: "another zone's old typo", brand: spfAt("@", "include:_spf.example -al"), from: shared, to: spfAt("_spf", "ip4:192.0.2.26")},
		{name: "an eleventh look-up beside an old typo", brand: spfAt("@", lookups(9)+"include:_spf.example -al"), from: shared, to: spfAt("_spf", lookups(1))},
		{name: "half a repair", from: spfAt("@", "inlcude:_spf.example -al"), to: includer},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := acrossEdit(t, tree{"brand.zone": brandHead + tt.brand}, tt.kept+tt.from, tt.kept+tt.to)
			e.settings = tt.settings
			e.checkFileHold(tt.held)
			if got := e.byUpdate(false); got != accepted {
				t.Errorf("the update is %s, want %s", got, accepted)
			}
		})
	}
}

func TestSPFMessageCountsVictims(t *testing.T) {
	suite.Slow(t)
	const customers = 150 // more than the sample of pointers that other edits get
	others := tree{"z.zone": brandHead + spfAt("@", lookups(9)+"include:_spf.example")}
	for i := range customers {
		others[fmt.Sprintf("c%03d.zone", i)] = brandHead + spfAt("@", "include:_spf.example -all")
	}
	e := acrossEdit(t, others, spfAt("_spf", "ip4:192.0.2.25"), "")
	r := e.start(false)
	for _, tt := range []struct{ record, harm, line string }{
		{spfAt("_spf", "ip4:192.0.2"), "152 names, such as z., _spf.example., c000.: the SPF record of _spf.example. has", "example.zone:7"},
		{spfAt("_spf", lookups(1)), "z.: the SPF record needs more than 10", "example.zone:7"},
		{"_spf TXT hello\n", "151 names, such as z., c000., c001.: the SPF term include:_spf.example leads to", "z.zone:5"},
	} {
		r.loadFiles(tree{"example.zone": strings.TrimSuffix(e.after["example.zone"], "\n") + tt.record})
		got := fmt.Sprint(r.lastFile.Findings)
		if !strings.Contains(got, "this change breaks SPF for "+tt.harm) || !strings.Contains(got, "/"+tt.line+")") {
			t.Errorf("with %q: got %s, want %q at %s", tt.record, got, tt.harm, tt.line)
		}
	}
}

// A zone that moves in keeps working, whatever its old typos.
func TestNewZoneWithTyposIsServed(t *testing.T) {
	r := acrossEdit(t, tree{}, "", "").start(false)
	r.gate = publish.SameTests
	tree{"new.example.zone": brandHead + spfAt("@", "ipv4:192.0.2.25") + "a TXT v=spf1 -all\nb TXT \"x\" # y\n"}.write(t, r.Settings.Start.Zones)
	results, err := r.Dir.Scan(zonedir.ScanOptions{All: true, Names: []string{"new.example.zone"}})
	must(t, err)
	if results[0].Zone == nil {
		t.Errorf("the zone is refused, want it served: %v", results[0].Findings)
	}
}

func TestEditWithSlip(t *testing.T) {
	suite.Slow(t)
	const hosts = "mx A 192.0.2.25\nweb.lon A 192.0.2.80\ncdn.net A 192.0.2.81\n"
	for _, tt := range []struct {
		name, from, to string
		held           bool
	}{
		{name: "a comment after a token", to: `@ TXT "token=1" # for the shop`, held: true},
		{name: "a comment of C", to: `@ TXT "token=1" // for the shop`, held: true},
		{name: "a bare mail host", to: "$ORIGIN .\nshop.example MX 10 mx", held: true},
		{name: "a relative CNAME", to: "$ORIGIN .\nshop.example CNAME web.lon", held: true},
		{name: "a relative ALIAS", to: "$ORIGIN .\nshop.example ALIAS web.lon", held: true},
		{name: "a second slip", from: `a TXT "1" # old`, to: "a TXT \"1\" # old\nb TXT \"2\" # new", held: true},

		{name: "a hash in quotes", to: `@ TXT "colour" "#fff # x" "//base64"`},
		{name: "a hash in bare text", to: "@ TXT colour #fff"},
		{name: "a line that is switched off", to: "#old A 192.0.2.1"},
		{name: "null targets", to: "$ORIGIN .\na.example MX 0 .\n_x._tcp.example SRV 0 0 0 .\nb.example MX 0 localhost"},
		{name: "full names", to: "$ORIGIN .\na.example CNAME cdn.net\nb.example MX 10 mx.provider.cz\nc.example CNAME web.lon."},
		{name: "an old comment with a new value", from: `a TXT "1" # old`, to: `a TXT "2" # old`},
		{name: "an old target with a new preference", from: "$ORIGIN .\na.example MX 10 mx", to: "$ORIGIN .\na.example MX 20 mx"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			acrossEdit(t, tree{}, hosts+tt.from, hosts+tt.to).checkFileHold(tt.held)
		})
	}
}

func TestOwnerWithDoubledZoneName(t *testing.T) {
	const old = brandHead + "old.shop.test A 192.0.2.1\n"
	r := acrossEdit(t, tree{"shop.test.zone": old}, "", "").start(false)
	for text, isHeld := range map[string]bool{
		old + "www.shop.test A 192.0.2.1\n":            true,
		old + "shop.test ALIAS ns1.example.\n":         true,
		old + "www.shop.test.shop.test. A 192.0.2.1\n": false,
		strings.Replace(old, ".2.1", ".2.2", 1):        false,
	} {
		tree{"shop.test.zone": text}.write(t, r.Settings.Start.Zones)
		results, err := r.Dir.Scan(zonedir.ScanOptions{All: true, Names: []string{"shop.test.zone"}})
		must(t, err)
		if x := results[0]; x.Held != isHeld || isHeld != strings.Contains(fmt.Sprint(x.Findings), "/shop.test.zone:6)") {
			t.Errorf("%s: held = %t with %v, want %t", text, x.Held, x.Findings, isHeld)
		}
	}
}

const privateBrand = "zone: {brand: {query-allow: [10.0.0.0/8]}}\n"

func TestPointerIntoPrivateZone(t *testing.T) {
	suite.Slow(t)
	const mx = "@ MX 10 mx.brand.\n"
	others := tree{"brand.zone": brandHead + "mx A 10.0.0.25\n" + spfAt("@", "-all")}
	for _, tt := range []struct {
		name, settings, from, to string
		held                     bool
	}{
		{name: "MX", to: mx, held: true},
		{name: "NS", to: "lab NS mx.brand.", held: true},
		{name: "SRV", to: "_ldap._tcp SRV 0 0 389 mx.brand.", held: true},
		{name: "SPF", to: spfAt("@", "a:mx.brand -all"), held: true},
		{name: "a mail host's CNAME", from: "@ MX 10 mx\nmx CNAME ns1", to: "@ MX 10 mx\nmx CNAME mx.brand.", held: true},
		{name: "CNAME", to: "wiki CNAME mx.brand."},
		{name: "an old pointer", from: mx, to: mx + "@ A 192.0.2.80"},
		{name: "two private zones", settings: `zone: {"*": {query-allow: [10.0.0.0/8]}}`, to: mx},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := acrossEdit(t, others, tt.from, tt.to)
			e.settings = cmp.Or(tt.settings, privateBrand)
			e.checkFileHold(tt.held)
			if got := e.byUpdate(false); got != accepted {
				t.Errorf("the update is %s, want %s", got, accepted)
			}
		})
	}
}

func TestNarrowedSettingsWaitForNoPointer(t *testing.T) {
	pointers := "@ MX 10 mx.brand.\n" + spfAt("@", "include:_spf.example -all")
	e := acrossEdit(t, tree{"brand.zone": brandHead + "mx A 10.0.0.25\n"}, pointers, pointers)
	e.settings = grant("example", "names: [_spf]")
	wide := e.install(e.before)
	e.settings = privateBrand
	if e.rejectsSettings(wide, e.install(e.after)) {
		t.Error("geodns pull rejects settings that close a zone and revoke a key")
	}
}
