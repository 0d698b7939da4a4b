package statuspage

import (
	"fmt"
	"html"
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness"
)

// expect waits for a response whose text, without markup, matches a pattern.
func (c *cluster) expect(path string, status int, pattern string) {
	c.t.Helper()
	eventually(c.t, func() string {
		got, body := c.get(path)
		text := html.UnescapeString(regexp.MustCompile(`(\s*<[^>]*>\s*)+`).ReplaceAllString(body, " "))
		if got != status || !regexp.MustCompile(pattern).MatchString(text) {
			return fmt.Sprintf("/%s: want %d and %s, got %d: %s", path, status, pattern, got, text)
		}
		return ""
	})
}

func TestAccess(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, "")
	c.write("zones/spy.example.zone", fmt.Sprintf(`$TTL 60
@ SOA ns.example. h.example. 1 3600 600 1209600 60
@ NS ns.example.
www A 127.0.0.1
www._steer TXT "v=steer2; check=spy"
spy._check TXT "v=check1; type=http; port=%d; host=localhost.; path=/api/v1/status?token=hunter2; every=500ms"
`, netip.MustParseAddrPort(c.http).Port()))
	c.reload("")
	c.expect("api/v1/status", http.StatusOK, `"reason":"[^"]*403`)

	for _, path := range []string{"", "wall", "api/v1/overview", "api/v1/status", "api/v1/peers", "api/v1/explain?name=www.spy.example"} {
		if status, body := c.get(path); status != http.StatusOK || strings.Contains(body, "hunter2") {
			t.Errorf("/%s fails or reveals the check's token: %d %s", path, status, body)
		}
	}

	var ended func()
	for range 100 {
		ended = c.watch()
	}
	c.expect("healthz", http.StatusOK, "ok")
	c.http = harness.FreePort(t).String()
	c.reload("")
	ended()

	for _, list := range []string{"[]", "[192.0.2.0/24]"} {
		ended = c.watch()
		c.reload("page-allow: " + list)
		ended()
		c.expect("", http.StatusForbidden, `127.0.0.1 .* "page-allow"`)
		c.expect("metrics", http.StatusOK, "geodns_")
		c.reload("page-allow: [127.0.0.1]")
	}
}

// Nothing listens on the addresses that end in 9.
const policies = `@ MX 10 mx1
@ MX 20 mx2
mx1 A 127.77.1.9
mx2 A 127.77.2.1
_steer TXT "v=steer2; type=MX; check=web; backup=delivers"
alias CNAME www
edge CNAME any.cdn.example.
edge._steer TXT "v=steer2; check=none; policy=nearest; cname=lon:a.cdn.example.; cname=nyc:b.cdn.example."
db A 127.77.1.9
db A 127.77.1.2
db._steer TXT "v=steer2; policy=failover; order=127.77.1.9,lon2; check=web"
thin A 127.77.1.1
thin A 127.77.1.9
thin A 127.77.2.1
thin._steer TXT "v=steer2; policy=nearest; floor=100%; check=web"
sticky A 192.0.2.1
sticky A 192.0.2.2
sticky._steer TXT "v=steer2; check=none; pick=sticky; answers=1"
dead A 127.77.1.9
dead._steer TXT "v=steer2; check=web"
none A 127.77.1.9
none._steer TXT "v=steer2; check=web; empty=none"
sorry A 127.77.1.9
sorry._steer TXT "v=steer2; check=web; empty=192.0.2.99"
`

func TestExplain(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, policies, true)
	c.geodns("drain", "tyo")
	for query, want := range map[string]string{
		"www.example.org":                      `gets London, the nearest site\..* New York nyc, route ≈.[5-7],\d\d0.km 2 no 2 of 2 no: London comes first`,
		"www.example.org&client=198.18.1.0/24": "because Tokyo is drained.*--ecs 198.18.1.0/24",
		"www.example.org&client=10.0.0.1":      "gets London and New York, because its location is unknown",
		"www.example.org&example=200.160.0.1":  "gets New York.* is in BR",
		"shop.example.org":                     "gets London, the active failover step",
		"cdn.example.org":                      "gets London and New York; Tokyo is drained",
		"example.org&type=mx":                  "gets mx2.example.org; mx1.example.org is down",
		"edge.example.org":                     "gets London, the nearest site.*Answer, for 30 s a.cdn.example",
		"edge.example.org&client=10.0.0.1":     "gets the default CNAME",
		"alias.example.org":                    "alias.example.org. 300 CNAME www.example.org",
		"db.example.org":                       "gets lon2, because 127.77.1.9 is down",
		"thin.example.org":                     "gets New York, because London has too few live nodes.*1 of 2, needs 2",
		"sticky.example.org":                   "gets 192.0.2.[12], .*no: beyond answers=1",
		"dead.example.org":                     "gets London, although no eligible node is live.*no, used anyway",
		"none.example.org":                     "gets an empty answer",
		"sorry.example.org":                    "gets the fallback.*A 192.0.2.99",
		"ns1.example.org":                      "Every client gets the same answer.*192.0.2.53",
		"ns1.example.org&type=CAA":             "has no CAA records",
		"typo.example.org":                     "gets NXDOMAIN",
		"example.com":                          "has no zone for example.com",
		"":                                     "Enter a name",
		"ww.example.org":                       `gets NXDOMAIN for ww.example.org. Did you mean www.example.org \?`,
		"www":                                  `Did you mean www.example.org \?`,
		"shpo.example.org.":                    `Did you mean shop.example.org \?`,
		"www.example.com":                      `Did you mean www.example.org \?`,
		"https://www.example.org:8443/a%3Fb":   "gets London, the nearest site",
		"www.example.org/cart":                 "gets London, the nearest site",
		"1.0/25.2.0.192.in-addr.arpa":          "has no zone for 1.0/25.2.0.192.in-addr.arpa",
	} {
		c.expect("explain?name="+query+"&client="+inLondon, http.StatusOK, want)
	}
	c.expect("explain?name=a..b", http.StatusBadRequest, "not a valid domain name")
	c.expect("explain?name=a&client=<b>", http.StatusBadRequest, `"<b>" is not a valid IP address`)
	c.expect("api/v1/explain?name=a&type=AXFR", http.StatusBadRequest, `^{"error":"AXFR`)
}
