package check

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"geodns/internal/dns/zonefile"
	"geodns/tests/harness/suite"
)

// slip is a faulty zone, and what a reader does about the remedy.
type slip struct {
	rule, zone string
	// remedy matches the words that the reader follows. The reader replaces old with new, in which
	// $1 stands for the text that remedy captures.
	remedy, old, new string
}

const (
	twoSites = `www A 192.0.2.11
www A 198.51.100.10
lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
`
	nearest = twoSites + `www._steer TXT "v=steer2; policy=nearest; check=none"` + "\n"
)

// policy returns a zone with a policy, which probes nothing unless the tags name a check.
func policy(tags string) string {
	if !strings.Contains(tags, "check=") {
		tags = "check=none; " + tags
	}
	return twoSites + `www._steer TXT "v=steer2; ` + tags + "\"\n"
}

func probed(tags string) string {
	return policy("check=web") + `web._check TXT "v=check2; ` + tags + "\"\n"
}

func aliased(tags string) string {
	return nearest + "cdn CNAME www\n" + `cdn._steer TXT "v=steer2; check=none; policy=nearest; cname=lon:www; ` + tags + "\"\n"
}

// misnamed writes the owner right of a record in zone as wrong.
func misnamed(zone, right, wrong string) slip {
	return slip{"steer-misplaced", strings.Replace(zone, right+" ", wrong+" ", 1), `rename it to (\S+)`, wrong + ` TXT "v=`, `$1 TXT "v=`}
}

func adviceTable() []slip {
	const srv = "_sip._tcp SRV 1 1 5060 www\n_sip._tcp._steer TXT \"v=steer2; type=SRV; check=none\"\n"
	const host = "site A 192.0.2.1\nsite._steer TXT \"v=steer2; check=none\"\n"
	const node = "node1._node TXT \"v=node2; addr=192.0.2.10\"\n"
	list := []slip{
		misnamed(nearest, "lon._site", "lon._sit"),
		misnamed(nearest, "lon._site", "lon._dc"),
		misnamed(nearest, "lon._site", "_site.lon"),
		misnamed(nearest, "lon._site", "lon.sites"),
		misnamed(probed("type=http"), "web._check", "web._health"),
		misnamed(probed("type=http"), "web._check", "web.chek"),
		misnamed(srv, "_sip._tcp._steer", "_sip._tcp"),
		misnamed(srv, "_sip._tcp._steer", "_sip._tcp._ster"),
		misnamed(host, "site._steer", "site"),
		misnamed(nearest+node, "node1._node", "node1"),
		{"steer-misplaced", "$ORIGIN eu.example.\napi A 192.0.2.1\n_steer.api TXT \"v=steer2; check=none\"\n", `rename it to (\S+)`, "_steer.api", "$1"},

		{"steer-share", policy("pick=weighted; weight=5@192.0.2.11; answers=1"), `add (.*)`, "weighted", "weighted; $1"},
		{"steer-share", policy("policy=nearest; pick=weighted; weight=5@192.0.2.11; answers=1"), `add (.*)`, "weighted", "weighted; $1"},
		{"steer-share", policy("policy=failover; order=lon,nyc; pick=weighted; weight=5@192.0.2.11; answers=1"), `add (.*)`, "weighted", "weighted; $1"},
		{"steer-share", policy("pick=weighted; weight=5@nyc; answers=1"), `add (.*)`, "weighted", "weighted; $1"},
		{"steer-share", policy("pick=weighted; answers=1") + strings.Replace(node, "10", "10; weight=5", 1), `add (.*)`, "weighted", "weighted; $1"},
		{"spf-steered", nearest + "www TXT \"v=spf1 a -all\"\n", `replace a with (.*)`, " a ", " $1 "},
		{"spf-steered", nearest + "@ MX 1 www\n@ MX 2 mx.test.\n@ TXT \"v=spf1 mx/24//64 -all\"\n", `replace \S+ with (.*)`, "mx/24//64", "$1"},
		{"spf-spaces", "@ TXT v=spf1 -all\n", "one pair of quotes", "v=spf1 -all", `"v=spf1 -all"`},
		{"text-typography", "@ TXT \u201cv=spf1 -all\u201d\n", "straight quotes", "\u201cv=spf1 -all\u201d", `"v=spf1 -all"`},
		{"text-typography", "@ TXT \"v=spf1 \u2013all\"\n", `replace it with "(.)"`, "\u2013", "$1"},
		{"text-cut", "www._steer TXT v=steer2; answers=1; check=none\n", "whole text in quotes", "v=steer2; answers=1; check=none", `"v=steer2; answers=1; check=none"`},
		{"hash-comment", "@ TXT \"v=spf1 -all\" # mail\n", `start comments with "(.)"`, "#", "$1"},
		{"text-comment", policy(`answers=1"; "pick=sticky`), "inside the quotes", `"; "`, `;" "`},
		{"cname-dangling", nearest + "api A 192.0.2.1\napi._ster CNAME www._steer\n", `name the CNAME NAME(\S+)`, "._ster", "$1"},

		{"steer-version", "www._steer TXT \u201cv=steer2\u201d\n", "straight quotes", "\u201cv=steer2\u201d", `"v=steer2; check=none"`},
		{"steer-version", "www._steer TXT \"answers=1\"\n", `add (\S+) as the first tag and a check such as ([^,]+)`, "answers", "$1; $2; answers"},
		{"steer-version", "www._steer TXT \"v=steer2\" \"check=none\"\n", `separate tags with "(.)"`, "steer2", "steer2$1"},
		{"steer-typography", probed("type=http; body=\u201cok\u201d"), "only around the whole text", "\u201cok\u201d", "ok"},
		{"steer-semicolon", probed(`type=http; path=/up" "every=5s`), `tags with "(.)"`, "/up", "/up$1"},
		{"steer-value", strings.Replace(nearest, "/24; at", "/24 at", 1), `tags with "(.)"`, "/24 at", "/24$1 at"},
		{"steer-value", policy("policy=nearest, answers=1"), `tags with "(.)"`, ", ", "$1 "},
		{"steer-value", policy("policy=neares"), `did you mean (\w+)`, "neares", "$1"},
		{"steer-value", policy("ttl=30\u201330"), `replace it with "(.)"`, "\u2013", "$1"},
		{"steer-value", probed("type=http; every=5"), `as in (\S+)`, "every=5", "$1"},
		{"steer-value", strings.Replace(nearest, "2.0/24", "2.1/24", 1), `use (\S+)`, "192.0.2.1/24", "$1"},
		{"steer-unknown-tag", policy("anwsers=1"), `did you mean (\w+)`, "anwsers", "$1"},
		{"steer-twice", policy("answers=1; answers=1"), "remove the duplicate", "; answers=1", ""},
		{"steer-missing-tag", policy("policy=failover"), `as in (\S+)`, "failover", "failover; $1"},
		{"steer-tags", policy("default=lon"), `set (\S+),`, "default", "$1; default"},
		{"steer-tags", policy("country=GB:nyc"), `set (\S+)`, "country", "$1; country"},
		{"steer-tags", policy("weight=3@lon"), `set (\S+) and (\S+),`, "weight", "$1; $2; weight"},
		{"steer-tags", policy("policy=failover; order=lon,nyc; lead=self"), `set (\S+),`, "lead", "$1; lead"},
		{"steer-tags", aliased("empty=192.0.2.1"), "remove empty=", "empty=192.0.2.1", ""},
		{"steer-tags", policy("check=web") + "web._check TXT \"v=check1; type=https; verify=yes\"\n", `add (\w+=)NAME`, "verify", "${1}www; verify"},
		{"steer-final-dot", probed("type=http; host=www.shop.com"), `use (\S+)`, "www.shop.com", "$1"},
		{"steer-country", policy("policy=nearest; country=UK:lon"), `use (\w+)`, "UK", "$1"},
		{"steer-word", policy("empty=non; ttl=300") + "non A 192.0.2.1\n", `did you mean (\w+)`, "empty=non", "empty=$1"},
		{"steer-check-loss", probed("type=http; every=200ms; fall=1"), `set (fall=\d+)$`, "fall=1", "$1"},
		{"steer-check-loss", probed("type=http; timeout=1s; fall=2"), "raise timeout= above 1s", "timeout=1s", "timeout=2s"},
		{"steer-check-loss", probed("type=http; timeout=1s; fall=1"), `set (fall=\d+)$`, "fall=1", "$1"}, // a longer timeout is not enough
		{"steer-check-answer", probed("type=dns; answer=2001:db8::1"), `set (\S+)`, "answer", "$1; answer"},

		{"steer-no-effect", policy("ttl=30-300"), `use (\S+)`, "ttl=30-300", "$1"},
		{"steer-no-effect", policy("policy=nearest; pick=weighted; weight=3@lon; answers=1"), `use (policy=\w+)`, "policy=nearest", "$1"},
		{"steer-no-effect", twoSites + "www._steer TXT \"v=steer1; pick=sticky\"\n", `set (\S+),`, "sticky", "sticky; $1"},
		{"steer-no-effect", policy("policy=failover; order=lon,nyc; ramp=5m"), "remove the tag", "ramp=5m", ""},
		{"steer-no-effect", strings.Replace(policy("answers=1"), "-0.13", "-0.13; country=GB", 1), `set (\S+),`, "answers", "$1; answers"},
		{"steer-no-effect", policy("answers=1") + strings.Replace(node, "10", "10; weight=3", 1), `set (\S+),`, "answers", "$1; answers"},
		{"steer-no-effect", strings.Replace(aliased("order=lon; cname=nyc:www"), "nearest; cname", "failover; cname", 1), "add the site to order=", "order=lon", "order=lon,nyc"},
		{"steer-alias", aliased("cname=nyc:edge.cdn.io"), `use (\S+) \(with`, "edge.cdn.io", "$1"},
		{"steer-alias", aliased("cname=nyc:cdn"), "outside the loop", "nyc:cdn", "nyc:www"},
		{"steer-secondary", nearest + "@ NS ns2.he.net.\n", "remove this NS record", "@ NS ns2.he.net.\n", ""},
		{"steer-name", nearest + "a.b._node TXT \"v=node2; addr=192.0.2.10\"\n", `rename it to NAME(\S+)`, "a.b._node", "a$1"},
		{"steer-site-unknown", policy("policy=nearest; default=par") + "www A 203.0.113.1\n", `declare (\S+),`, "www._steer", "$1 TXT \"v=site1; net=203.0.113.0/24\"\nwww._steer"},
		{"steer-check-unknown", policy("check=web"), `declare (\S+),`, "www._steer", "$1 TXT \"v=check2; type=http\"\nwww._steer"},
		{"steer-cname-owner", nearest + "cdn CNAME www\ncdn._steer TXT \"v=steer2; answers=1; check=none\"\n", `set (.*)cname=SITE:TARGET`, "answers=1", "${1}cname=lon:www"},
		{"steer-ttl", policy("ttl=600"), `to (\d+) or less`, "ttl=600", "ttl=$1"},
		{"steer-floor", policy("floor=2"), `such as (\S+),`, "floor=2", "$1"},
		{"steer-stray", policy("policy=failover; order=lon"), "add the site", "order=lon", "order=lon,nyc"},
		{"steer-coordinates", strings.Replace(nearest, "40.71,-74.01", "-74.01,40.71", 1), `(at=[-.,\d]*\d)`, "at=-74.01,40.71", "$1"},
		{"steer-site-nowhere", strings.Replace(nearest, "; at=51.51,-0.13", "", 1), `such as (country=)`, "2.0/24", "2.0/24; ${1}GB"},
	}
	for _, wrong := range []string{"www._ster", "www._steeer", "www._setter", "www.ster", "www_steer", "www-steer", "www.-steer", "www.__steer", "www._policy", "_ster.www", "www", "www._ster.example"} {
		list = append(list, misnamed(nearest, "www._steer", wrong))
	}
	return list
}

func findingsIn(t *testing.T, text string, o Options) []zonefile.Finding {
	t.Helper()
	file := filepath.Join(t.TempDir(), "example.zone")
	if err := os.WriteFile(file, []byte(zoneTop+text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Files([]string{file}, o).Findings
}

// A reader who does what a remedy says gets a zone without findings.
func TestAdviceWorks(t *testing.T) {
	suite.Slow(t)
	for _, a := range adviceTable() {
		remedy, fixed := regexp.MustCompile(a.remedy), ""
		o := Options{Now: today(), AllZones: true}
		if a.rule == "steer-coordinates" {
			o.Rankings = builtInWorld()
		}
		found := findingsIn(t, a.zone, o)
		for _, f := range found {
			if m := remedy.FindStringSubmatchIndex(f.Remedy); f.Rule == a.rule && m != nil {
				fixed = strings.Replace(a.zone, a.old, string(remedy.ExpandString(nil, a.new, f.Remedy, m)), 1)
			}
		}
		if fixed == "" {
			t.Errorf("no %s with the remedy %q in\n%s%v", a.rule, a.remedy, a.zone, found)
		} else if left := findingsIn(t, fixed, o); len(left) > 0 {
			t.Errorf("following the remedy of %v gave\n%swith the findings %v, want none", found, fixed, left)
		}
	}
}
