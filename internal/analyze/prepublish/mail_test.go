package prepublish

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/internal/analyze/offline"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/tests/harness/suite"
)

// byDiff asks geodns diff whether the servers will hold the change.
func (e *edit) byDiff(before, after string) outcome {
	open := func(path string) *offline.Version {
		v, err := offline.Source{}.Open(path, ".")
		must(e.t, err)
		must(e.t, v.Broken)
		e.t.Cleanup(func() { v.Close() })
		return v
	}
	holds, err := ForetellHolds(open(before), open(after))
	must(e.t, err)
	if holds != nil {
		return refused
	}
	return accepted
}

// rejectsSettings reports whether geodns pull rejects the step from one configuration to another.
func (e *edit) rejectsSettings(before, after string) bool {
	return offline.JudgeSettings(after, e.load(after), func() (*config.Config, error) { return config.Load(before) }) != nil
}

// checkHold submits a change of example.zone in every way.
func (e *edit) checkHold(want bool) {
	before, after := e.install(e.before), e.install(e.after)
	r := e.start(false)
	for way, got := range map[string]bool{
		"a file": r.loadFiles(e.after) == refused, "a signed file": e.byFile(true) == refused, "an update": e.byUpdate(false) == refused,
		"geodns diff": e.byDiff(before, after) == refused, "geodns pull": e.byPull() == held,
	} {
		if got != want {
			e.t.Errorf("by %s: held = %t, want %t; the file has the findings %v", way, got, want, r.lastFile.Findings)
		}
	}
}

const (
	twoSites = `lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
`
	oneMailServer  = "@ MX 10 mail\nmail A 192.0.2.25\n"
	twoMailServers = oneMailServer + "mail A 198.51.100.25\n"
	relay          = "relay MX 10 mail\n"
	twoMailHosts   = "@ MX 10 mx1\n@ MX 10 mx2\nmx1 A 192.0.2.25\nmx2 A 198.51.100.25\n"
)

func spfAt(owner, terms string) string { return owner + ` TXT "v=spf1 ` + terms + "\"\n" }

func steerAt(owner, tags string) string {
	return owner + ` TXT "v=steer2; check=none; ` + tags + "\"\n"
}

func TestEditThatFailsSPF(t *testing.T) {
	suite.Slow(t)
	var (
		nearest  = steerAt("mail._steer", "policy=nearest")
		failover = steerAt("mail._steer", "policy=failover; order=lon,nyc")
		mx       = spfAt("@", "mx -all")
		listed   = spfAt("@", "mx ip4:192.0.2.25 ip4:198.51.100.25 -all")
		web      = "@ A 192.0.2.80\n@ A 198.51.100.80\n" + spfAt("@", "a ~all")
	)
	with := func(terms string) string { return twoMailServers + spfAt("@", terms) }
	for _, tt := range []struct {
		name, kept, brand, from, to string
		held                        bool
	}{
		{name: "nearest", kept: with("mx -all"), to: nearest, held: true},
		{name: "softfail", kept: with("MX ~all"), to: nearest, held: true},
		{name: "a short answer", kept: with("mx -all"), to: steerAt("mail._steer", "answers=1"), held: true},
		{name: "a weight of 0", kept: with("mx -all"), to: steerAt("mail._steer", "pick=weighted; answers=2; weight=0@192.0.2.25"), held: true},
		{name: "a short MX answer", kept: twoMailHosts + mx, to: steerAt("_steer", "type=MX; answers=1"), held: true},
		{name: "a standby", kept: with("mx -all"), to: failover, held: true},
		{name: "a manual failover", kept: with("mx ip4:198.51.100.25 -all"), to: strings.Replace(failover, "nyc", "nyc; failover=manual", 1), held: true},
		{name: "one listed server", kept: with("mx ip4:192.0.2.25 -all"), to: nearest, held: true},
		{name: "a host", kept: with("a:mail.example -all"), to: nearest, held: true},
		{name: "web servers", kept: web, to: steerAt("_steer", "policy=nearest"), held: true},
		{name: "an ALIAS", kept: twoMailServers + "out ALIAS mail\n" + spfAt("@", "a:out.example -all"), to: nearest, held: true},
		{
			name: "a steered CNAME", kept: twoMailHosts + "out CNAME mx1\n" + spfAt("@", "a:out.example -all"), held: true,
			to: steerAt("out._steer", "policy=nearest; cname=lon:mx1; cname=nyc:mx2"),
		},
		{name: "a subdomain", kept: twoMailServers + relay + spfAt("news", "mx:relay.example -all"), to: nearest, held: true},
		{name: "an include", kept: with("include:_spf.example -all") + relay + spfAt("_spf", "mx:relay.example ?all"), to: nearest, held: true},
		{name: "a redirect", kept: with("redirect=_spf.example") + relay + spfAt("_spf", "mx:relay.example -all"), to: nearest, held: true},
		{name: "an outside backup", kept: with("mx -all") + "@ MX 20 backup.invalid.\n", to: nearest, held: true},
		{name: "another zone's mx", kept: twoMailServers, brand: "@ MX 10 mail.example.\n" + mx, to: nearest, held: true},
		{name: "another zone's host", kept: twoMailServers, brand: spfAt("news", "a:mail.example -all"), to: nearest, held: true},
		{
			name: "another zone's include", kept: twoMailServers, to: nearest, held: true,
			brand: spfAt("@", "include:_spf.brand -all") + spfAt("_spf", "a:mail.example"),
		},
		{name: "a new SPF record", kept: twoMailServers + nearest, to: mx, held: true},
		{name: "unlisted addresses", kept: twoMailServers + nearest, from: listed, to: mx, held: true},
		{name: "a stricter default", kept: twoMailServers + nearest, from: spfAt("@", "mx ?all"), to: mx, held: true},
		{name: "a second site", kept: oneMailServer + nearest + mx, to: "mail A 198.51.100.25", held: true},
		{name: "an unlisted third server", kept: twoMailServers + nearest + listed, to: "mail A 198.51.100.26", held: true},
		{
			name: "a second site two names away", kept: oneMailServer + nearest + relay + spfAt("_spf", "mx:relay.example") + spfAt("news", "include:_spf.example -all"),
			to: "mail A 198.51.100.25", held: true,
		},
		{
			name: "a new pointer to another zone's steered host", to: "@ MX 10 mail.brand.", kept: mx, held: true,
			brand: twoSites + twoMailServers + nearest,
		},

		{name: "only health", kept: with("mx -all"), to: steerAt("mail._steer", "policy=all")},
		{name: "only the health of MX hosts", kept: twoMailHosts + mx, to: steerAt("_steer", "type=MX")},
		{name: "an answer with room for all", kept: with("mx -all"), to: steerAt("mail._steer", "answers=2")},
		{name: "one MX host of each priority", kept: strings.Replace(twoMailHosts, "10 mx2", "20 mx2", 1) + mx, to: steerAt("_steer", "type=MX; answers=1")},
		{name: "one site", kept: oneMailServer + "mail A 192.0.2.26\n" + mx, to: nearest},
		{name: "a listed standby", kept: with("mx ip4:198.51.100.25 -all"), to: failover},
		{name: "listed addresses", kept: twoMailServers + listed, to: nearest},
		{name: "listed networks", kept: with("mx ip4:192.0.2.0/24 ip4:198.51.0.0/16 -all"), to: nearest},
		{name: "a prefix length", kept: oneMailServer + "mail A 192.0.2.26\n" + spfAt("@", "mx/24 -all"), to: steerAt("mail._steer", "answers=1")},
		{name: "unsteered names", kept: twoMailServers + twoMailHosts + mx, to: nearest},
		{name: "an include that lists them", kept: with("mx include:_spf.brand -all"), brand: spfAt("_spf", "ip4:192.0.0.0/2 -all"), to: nearest},
		{
			name: "a part of a record that lists them", to: nearest,
			kept: with("include:_spf.example ip4:192.0.0.0/2 -all") + relay + spfAt("_spf", "mx:relay.example -all"),
		},
		{name: "an outside include", kept: with("mx include:_spf.provider.invalid -all"), to: nearest},
		{name: "an outside include beside a", kept: with("a:mail.example include:_spf.provider.invalid -all"), to: nearest},
		{name: "an outside host", kept: with("mx a:host.provider.invalid -all"), to: nearest},
		{name: "a macro", kept: with("mx exists:%{i}.example -all"), to: nearest},
		{name: "neutral", kept: with("mx ?all"), to: nearest},
		{name: "no default", kept: with("mx"), to: nearest},
		{name: "a domain without mail", kept: with("-all"), to: nearest},
		{name: "servers that never passed", kept: with("-mx -all"), to: nearest},
		{name: "a loop", kept: with("mx include:_spf.example -all") + spfAt("_spf", "include:_spf.example"), to: nearest},
		{name: "an outside mx", kept: with("mx mx:provider.invalid -all"), to: nearest},
		{name: "policy and record together", kept: twoMailServers, from: mx, to: listed + nearest},
		{name: "old fault and new host", kept: twoMailServers + nearest + mx, to: "new A 192.0.2.7"},
		{name: "old fault and other sender", kept: twoMailServers + nearest, from: mx, to: spfAt("@", "ip4:203.0.113.9 mx ~all")},
		{name: "old fault and other policy", kept: twoMailServers + mx, from: nearest, to: failover},
		{name: "old fault and renumbered", kept: oneMailServer + nearest + mx, from: "mail A 198.51.100.25", to: "mail A 198.51.100.26"},
		{name: "old fault and more web servers", kept: web + steerAt("_steer", "policy=nearest"), to: "@ A 192.0.2.81"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			kept := twoSites + tt.kept
			acrossEdit(t, tree{"brand.zone": brandHead + tt.brand}, kept+tt.from, kept+tt.to).checkHold(tt.held)
		})
	}
}

// An update cannot be forced, and refusing these would keep a working mail server out of the answers.
func TestOnlyFileIsHeldForSPF(t *testing.T) {
	suite.Slow(t)
	const old, renumbered = "mail A 198.51.100.25\n", "mail A 198.51.100.26\n"
	listed := spfAt("@", "ip4:192.0.2.25 ip4:198.51.100.25 -all")
	steered := oneMailServer + steerAt("mail._steer", "policy=nearest") + spfAt("@", "mx -all")
	for _, tt := range []struct {
		name, kept, from, to string
		held                 bool
	}{
		{"one more hidden server", steered + old, "", renumbered, true},
		{"a renumbered server", oneMailServer + listed, old, renumbered, true},
		{"an added address", twoMailServers + listed, "", "mail AAAA 2001:db8::25", true},
		{"a mistyped term", twoMailServers, listed, strings.Replace(listed, ".100.25", ".100.52", 1), true},
		{"renumbered in both records", oneMailServer, old + listed, renumbered + strings.Replace(listed, ".100.25", ".100.26", 1), false},
		{"a host that only receives", twoMailServers + listed, "", "@ MX 20 backup\nbackup A 203.0.113.25", false},
		{"a host that has never passed", oneMailServer + spfAt("@", "ip4:203.0.113.9 -all"), old, renumbered, false},
		{"a first record", twoMailServers, "", spfAt("@", "include:_spf.provider.invalid -all"), false},
		{"an outside include", oneMailServer + strings.Replace(listed, "-all", "include:_spf.provider.invalid -all", 1), old, renumbered, false},
		{"a neutral record", oneMailServer + strings.Replace(listed, "-all", "?all", 1), old, renumbered, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			kept := twoSites + tt.kept
			e := acrossEdit(t, tree{"brand.zone": brandHead}, kept+tt.from, kept+tt.to)
			before, after := e.install(e.before), e.install(e.after)
			file, diff, pull := e.byFile(false) == refused, e.byDiff(before, after) == refused, e.byPull() == held
			if file != tt.held || diff != tt.held || pull != tt.held {
				t.Errorf("held = %t as a file, %t by geodns diff and %t by geodns pull, want %t", file, diff, pull, tt.held)
			}
			if got := e.byUpdate(false); got != accepted {
				t.Errorf("the update is %s, want %s", got, accepted)
			}
		})
	}
}

func TestCommitMendsSPFOfOtherZone(t *testing.T) {
	const pointer = brandHead + "@ MX 10 mail.example.\n"
	kept := twoSites + twoMailServers
	e := acrossEdit(t, tree{"brand.zone": pointer + spfAt("@", "mx -all")}, kept, kept+steerAt("mail._steer", "policy=nearest"))
	e.after = e.after.with("brand.zone", pointer+spfAt("@", "ip4:192.0.2.25 ip4:198.51.100.25 -all"))
	r := e.start(false)
	e.after.write(t, r.Settings.Start.Zones)
	results, err := r.Dir.Scan(zonedir.ScanOptions{All: true, Names: slices.Collect(maps.Keys(e.after))})
	must(t, err)
	for _, file := range results {
		if file.Zone == nil {
			t.Errorf("%s is refused, want it served: %v", file.Name, file.Findings)
		}
	}
}

func TestEditThatBouncesMail(t *testing.T) {
	suite.Slow(t)
	none := steerAt("mail._steer", "empty=none")
	for _, tt := range []struct {
		name, kept, brand, to string
		held                  bool
	}{
		{name: "the policy", kept: twoMailServers, to: none, held: true},
		{name: "the MX record", kept: "mail A 192.0.2.25\n" + none, to: "@ MX 10 mail", held: true},
		{name: "another zone's mail host", kept: "mail A 192.0.2.25\n", brand: "@ MX 10 mail.example.\n", to: none, held: true},
		{name: "an old fault", kept: twoMailServers + none, to: "mail A 192.0.2.26"},
		{name: "no mail host", kept: "mail A 192.0.2.25\n", to: none},
		{name: "an SMTP check", kept: twoMailServers, to: strings.Replace(none, "check=none", "check=smtp", 1)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			acrossEdit(t, tree{"brand.zone": brandHead + tt.brand}, tt.kept, tt.kept+tt.to).checkHold(tt.held)
		})
	}
}

func TestEditOfNameServerAddress(t *testing.T) {
	suite.Slow(t)
	const (
		right   = "ns2 A 198.51.100.53\n"
		typo    = "ns2 A 198.51.100.35\n"
		private = "    - {name: ns3, address: 10.9.0.13, site: c}\n"
		dual    = "    - {name: ns3, address: [203.0.113.53, \"2001:db8::53\"], site: c}\n"
		third   = right + "@ NS ns3\n"
	)
	for _, tt := range []struct {
		name, settings, from, to string
		held                     bool
	}{
		{name: "a typo", from: right, to: typo, held: true},
		{name: "a typo beside a hidden primary", settings: private, from: right, to: typo, held: true},
		{name: "a private typo", settings: private, from: third + "ns3 A 10.9.0.13", to: third + "ns3 A 10.9.0.31", held: true},
		{
			name: "a typo in the second family", settings: dual, held: true,
			from: third + "ns3 A 203.0.113.53\nns3 AAAA 2001:db8::53", to: third + "ns3 A 203.0.113.53\nns3 AAAA 2001:db8::35",
		},
		{name: "the correction", from: typo, to: right},
		{name: "an old typo", from: typo, to: typo + "@ TXT hello"},
		{name: "a second address", from: right, to: right + typo},
		{name: "a second family", from: right, to: right + "ns2 AAAA 2001:db8::2"},
		{name: "a dropped family", settings: dual, from: third + "ns3 A 203.0.113.53\nns3 AAAA 2001:db8::53", to: third + "ns3 A 203.0.113.53"},
		{name: "an outside secondary beside a hidden primary", settings: private, from: right, to: third + "ns3 A 203.0.113.9"},
		{name: "a new address of a NAT", settings: private, from: third + "ns3 A 203.0.113.9", to: third + "ns3 A 203.0.113.10"},
		{name: "a move behind NAT", settings: private, from: third + "ns3 A 10.9.0.13", to: third + "ns3 A 203.0.113.9"},
		{name: "an anycast address in listen", settings: "listen: [\"203.0.113.1:53\"]\n", from: right, to: "ns2 A 203.0.113.1"},
		{name: "a retired server", settings: private, from: third + "ns3 A 10.9.0.13", to: right},
		{name: "another member", settings: private, from: right, to: "ns2 A 10.9.0.13"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := &edit{
				t: t, level: "strict", database: smallDatabase(t), settings: tt.settings,
				before: tree{"example.zone": exampleHead + tt.from + "\n"}, after: tree{"example.zone": exampleHead + tt.to + "\n"},
			}
			e.checkHold(tt.held)
		})
	}
}

func TestRenumberedNameServer(t *testing.T) {
	suite.Slow(t)
	const old, next = "198.51.100.53", "198.51.100.54"
	e := &edit{t: t, level: "strict", database: smallDatabase(t)}
	install := func(member string, addresses ...string) string {
		path := e.install(tree{"example.zone": exampleHead + "ns2 A " + strings.Join(addresses, "\nns2 A ") + "\n"})
		text, err := os.ReadFile(path)
		must(t, err)
		tree{filepath.Base(path): strings.Replace(string(text), old, member, 1)}.write(t, filepath.Dir(path))
		return path
	}
	start, end := install(old, old), install(next, next)
	for order, steps := range map[string][]string{
		"one commit":          {start, end},
		"configuration first": {start, install(next, old), end},
		"zone first":          {start, install(old, old, next), install(next, old, next), end},
		"back":                {install(old, next), start},
	} {
		for i := range len(steps) - 1 {
			if e.byDiff(steps[i], steps[i+1]) == refused || e.rejectsSettings(steps[i], steps[i+1]) {
				t.Errorf("%s: step %d is held, want it served", order, i+1)
			}
		}
	}
}
