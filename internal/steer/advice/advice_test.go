package advice

import (
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
)

func TestCheck(t *testing.T) {
	const twoSites = `
lon._site TXT "v=site1; net=192.0.2.0/25; net=2001:db8::/32; at=51.5,-0.1"
nyc._site TXT "v=site1; net=192.0.2.128/25; at=40.7,-74"
www A 192.0.2.1
www A 192.0.2.129
`
	const thirdSite = "www A 198.51.100.1\nsyd._site TXT \"v=site1; net=198.51.100.0/24\""
	const dualNode = "www AAAA 2001:db8::1\nwww AAAA 2001:db8::2\na._node TXT \"v=node2; addr=192.0.2.1; addr=2001:db8::1\""
	for _, tt := range []struct{ policy, records, rule, text string }{
		{"policy=nearest", "", "", ""},
		{"ttl=300", "", "", ""},
		{"ttl=301", "", steer.RuleTTL, "cached for up to 301 seconds"},
		{"policy=nearest; floor=2", "www A 192.0.2.2", steer.RuleFloor, `site "nyc" can never be up`},
		{"policy=nearest", thirdSite, steer.RuleSiteNowhere, `site "syd" has no location`},
		{"policy=nearest; default=syd", thirdSite, "", ""},
		{"policy=nearest", "www AAAA 2001:db8::1", steer.RuleOneFamily, `site "nyc" has no AAAA records`},
		{"policy=failover; order=lon,nyc", "www AAAA 2001:db8::1", steer.RuleOneFamily, "AAAA queries return no data"},
		{"policy=failover; order=lon,nyc", thirdSite, steer.RuleStray, "198.51.100.1 is not covered by order="},
		{"pick=weighted; weight=5@lon; answers=1", "", steer.RuleShare, "lon gets 83 % of the answers"},
		{"pick=weighted; weight=5@lon; weight=95@nyc; answers=1", "", "", ""},
		{"pick=weighted; weight=2@2001:db8::1; answers=1", dualNode, steer.RuleOneFamily, "does not apply to its node's IPv4 clients"},
		{"pick=weighted; weight=2@192.0.2.1; answers=1", dualNode, "", ""},
		{"policy=all", `web._check TXT "v=check2; type=http"`, steer.RuleUnused, "unused check"},
		{
			"policy=nearest; map=m; country=DE:nyc", `m._map TXT "v=map1; group=EU; order=lon; only=yes"`,
			steer.RuleOnly, "country=DE:nyc sends clients outside",
		},
	} {
		z := zoneOf(t, twoSites+tt.records+"\nwww._steer TXT \"v=steer2; "+tt.policy+`; check=none"`)
		_, problems := steer.Compile(z, steer.Options{Advise: Check})
		var rules, texts []string
		for _, p := range problems {
			rules, texts = append(rules, p.Rule), append(texts, p.Text)
			if !p.Warning || p.Remedy == "" {
				t.Errorf("%s: Check reports %q, want a warning with a remedy", tt.policy, p.Error())
			}
		}
		if strings.Join(rules, " ") != tt.rule || !strings.Contains(strings.Join(texts, " "), tt.text) {
			t.Errorf("%s with %q: Check reports %s %q, want [%s] %q", tt.policy, tt.records, rules, texts, tt.rule, tt.text)
		}
	}
}

func TestMisplaced(t *testing.T) {
	for _, tt := range []struct{ owner, text, want string }{
		{"www._steer", "v=steer2; check=none", ""},
		{"_dmarc", "v=DMARC1; p=none", ""},
		{"www", "v=steer2; check=none", "www._steer"},
		{"_steer.www", "v=steer2; check=none", "www._steer"},
		{"www_steer", "v=steer2; check=none", "www._steer"},
		{"www._steer.example", "v=steer2; check=none", "www._steer"},
		{"www._steering", "policy=nearest", "www._steer"},
		{"_sip._tcp", "v=steer2; check=none", "_sip._tcp._steer"},
		{"lon.sites", "v=site1", "lon._site"},
	} {
		owner := zonefile.Apex(tt.owner + ".example.")
		got, ok := Misplaced([]byte(owner), []byte("\x07example\x00"), wire.AppendText(nil, tt.text))
		if got != tt.want || ok != (tt.want != "") {
			t.Errorf("Misplaced(%s TXT %q) = %q, %t; want %q", tt.owner, tt.text, got, ok, tt.want)
		}
	}
}

func zoneOf(t *testing.T, records string) *zone.Zone {
	t.Helper()
	text := "$ORIGIN example.\n$TTL 60\n@ SOA ns hostmaster 1 2 3 4 60\n@ NS ns\n" + records + "\n"
	b := zone.NewBuilder()
	_, err := zonefile.Parse(strings.NewReader(text), zonefile.Options{}, func(rr *wire.RR, _ zonefile.Pos) error {
		if p := b.Add(rr); p != nil {
			return p
		}
		return nil
	}, func(f zonefile.Finding) { t.Fatalf("parsing the zone: %v\n%s", f, text) })
	z, problems := b.Finish()
	if err != nil || z == nil {
		t.Fatalf("building the zone: %v, %v\n%s", err, problems, text)
	}
	return z
}
