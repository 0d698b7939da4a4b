package explain

import (
	"strings"
	"testing"
)

// Each SERVFAIL is explained by its own cause. The extended error, which anyone can read, quotes no
// steering record.
func TestServfailReasons(t *testing.T) {
	const zone = `$ORIGIN d.example.
$TTL 60
@ SOA ns hostmaster 1 1 1 1 1
@ NS ns
db A 192.0.2.1
db A 192.0.2.2
www A 192.0.2.1
www._steer TXT "v=steer2; empty=db; check=none"
one._node TXT "v=node2; addr=192.0.2.1; drain=yes"
sql._check TXT "v=check2; type=mysql; use=db; role=writable"
bad._check TXT "v=check2; type=nothing"
db._steer TXT "v=steer2; policy=failover; order=192.0.2.2; `
	table := networks(t)
	for _, tt := range []struct {
		tags, without, outcome, why, extended string
	}{
		{"with=infra.example; check=web", "bad._check", "invalid-policy", "zone infra.example. is not served here", "needs a zone that is missing"},
		{"check=web", "bad._check", "invalid-policy", `check "web" not found`, "it is invalid"},
		{"check=bad", "-", "invalid-policy", "a site, node or check that it needs is invalid", "it is invalid"},
		{"check=sql", "bad._check", "no-writer", "no current or previous writer", "no writable node"},
	} {
		text := strings.Replace(zone, "\n"+tt.without, "\n;", 1) + tt.tags + "\"\n"
		snap := serve(t, text, table, situation{copy: true, probed: true, down: []string{"192.0.2.2"}})
		for _, name := range []string{"db", "www"} {
			r := ask(t, snap, table, name+".d.example A 192.0.2.9")
			last := r.Choices[len(r.Choices)-1]
			if r.Answer.Rcode != "SERVFAIL" || r.Outcome != tt.outcome || last.Stage != tt.outcome || !strings.Contains(r.Why, tt.why) {
				t.Errorf("%s, %s: %s, outcome %s, stage %s: %s", name, tt.tags, r.Answer.Rcode, r.Outcome, last.Stage, r.Why)
			}
			if e := r.Answer.Error; !strings.Contains(e, tt.extended) || strings.Contains(e, "infra") || strings.Contains(e, "web") {
				t.Errorf("%s, %s: extended error %s", name, tt.tags, e)
			}
		}
	}
}
