package explain

import (
	"strings"
	"testing"
)

// twoSites lacks the tags of its policy, and the closing quote. The client is nearer to dub.
const twoSites = `$ORIGIN s.example.
$TTL 60
@   SOA ns hostmaster 1 1 1 1 1
@   NS  ns
www A   192.0.2.1
www A   198.51.100.1
fra._site  TXT "v=site1; net=192.0.2.0/24; at=50.11,8.68"
dub._site  TXT "v=site1; net=198.51.100.0/24; at=53.35,-6.26"
web._check TXT "v=check2; type=http; flaky=out"
www._steer TXT "v=steer2; check=web; `

func TestWhyASiteIsLeftOut(t *testing.T) {
	const (
		bySite    = "policy=failover; order=fra,dub"
		byAddress = "policy=failover; order=192.0.2.1,198.51.100.1"
	)
	fra := []string{"192.0.2.1"}
	dub := []string{"198.51.100.1"}
	both := []string{"192.0.2.1", "198.51.100.1"}
	table := networks(t)
	for _, tt := range []struct {
		tags          string
		situation     situation
		verdict, line string
	}{
		{"policy=all", situation{flaky: dub}, "fra; dub is flaky", "dub 1 of 1 live, minimum 1, is flaky"},
		{"policy=all", situation{down: dub}, "fra; dub is down", "dub 0 of 1 live, minimum 1, has no live record"},
		{"policy=nearest", situation{flaky: dub}, "fra, because dub is flaky", "dub 1 of 1 live, minimum 1, is flaky"},
		{"policy=nearest", situation{flaky: both}, "dub, the nearest site", "fra 1 of 1 live, minimum 1, dub comes first"},
		{bySite, situation{flaky: fra}, "dub, because fra is flaky", "fra 1 of 1 live, minimum 1, is flaky"},
		{bySite, situation{flaky: fra, active: 2}, "dub, because fra is flaky", "fra 1 of 1 live, minimum 1, is flaky"},
		{bySite, situation{down: fra, active: 2}, "dub, because fra is down", "fra 0 of 1 live, minimum 1, has too few live nodes"},
		{bySite, situation{active: 2}, "dub, the active failover step", "fra 1 of 1 live, minimum 1, another choice is active"},
		{bySite, situation{active: 1}, "fra, the active failover step", "dub 1 of 1 live, minimum 1, fra comes first"},
		{byAddress, situation{flaky: fra}, "198.51.100.1, because 192.0.2.1 is flaky", "192.0.2.1 is flaky"},
		{byAddress, situation{down: fra, active: 2}, "198.51.100.1, because 192.0.2.1 is down", "192.0.2.1 down"},
	} {
		tt.situation.probed = true
		r := ask(t, serve(t, twoSites+tt.tags+"\"\n", table, tt.situation), table, "www.s.example A 203.0.113.7")
		if want := "This client gets " + tt.verdict + "."; r.Conclusion != want {
			t.Errorf("%s with %+v: the verdict is %q, want %q", tt.tags, tt.situation, r.Conclusion, want)
		}
		var lines []string
		for _, s := range r.Choices[0].Steps {
			for _, it := range s.Out {
				if s.Step == "sites" {
					lines = append(lines, it.Name+" "+it.text())
				}
			}
		}
		if got := strings.Join(lines, "\n"); got != tt.line {
			t.Errorf("%s with %+v: the sites left out are %q, want %q", tt.tags, tt.situation, got, tt.line)
		}
	}
}
