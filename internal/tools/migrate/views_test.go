package migrate_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

// However the views are selected, the first server publishes nothing of the internal one.
func TestInternalViewStaysPrivate(t *testing.T) {
	const (
		zones    = `zone example.org { type master; file "%s"; };`
		office   = `query-allow: ["10.0.0.0/8"]`
		private  = `query-allow: ["10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8",`
		noClient = `query-allow: []`
	)
	in := func(settings string) string {
		return "view in { " + settings + fmt.Sprintf(zones, "in") + `zone corp.example { type master; file "in"; }; };`
	}
	out := func(settings string) string { return "view out { " + settings + fmt.Sprintf(zones, "out") + " };" }
	for _, c := range []struct {
		name, config string
		public       bool   // the first server has the public view
		clients      string // of the internal view
	}{
		{"a network", in("match-clients { 10/8; };") + out(""), true, office},
		{"a public network", in("match-clients { 198.51.100/24; };") + out(""), true, `query-allow: ["198.51.100.0/24"]`},
		{"a negated ACL", "acl we { 10/8; };" + out("match-clients { !we; any; };") + in(""), true, office},
		{"only IPv4 is public", out("match-clients { !10/8; 0.0.0.0/0; };") + in(""), true, `query-allow: ["10.0.0.0/8", "::1", "fc00::/7"]`},
		{"after the public view", out("") + in("match-clients { 10/8; };"), true, noClient},
		{"a key", in("match-clients { key k; };") + out(""), true, noClient},
		{"localnets", in("match-clients { localnets; };") + out(""), true, `query-allow: ["127.0.0.0/8", "::1"]`},
		{"an autonomous system", in("match-clients { geoip asnum 64500; };") + out(""), true, noClient},
		{"a country that may not query", in("match-clients { 10/8; geoip country DE; }; allow-query { 10/8; };") + out(""), true, office},
		{"an undefined ACL", in("match-clients { we; };") + out(""), true, noClient},
		{"a negated undefined ACL", out("match-clients { !we; any; };") + in(""), false, private},
		{"a private destination", in("match-destinations { 10.0.0.53; };") + out(""), true, private},
		{"a public destination", in("match-destinations { 192.0.2.54; };") + out(""), true, private},
		{"all other destinations", out("match-destinations { 192.0.2.53; };") + in(""), true, private},
		{"a destination behind a NAT", out("match-destinations { 10.0.1.53; };") + in(""), false, private},
		{"no public view", in("match-clients { 10/8; };") + out("match-clients { 192.168/16; };"), false, office},
	} {
		t.Run(c.name, func(t *testing.T) {
			im, err := read(t, map[string]string{
				"named.conf": `options { allow-transfer { any; }; }; key k { algorithm hmac-sha256; secret "c2VjcmV0"; };` + c.config,
				"in":         soa + "www A 10.1.1.10\n", "out": soa + "www A 192.0.2.10\n",
			})
			if err != nil {
				t.Fatal(err)
			}
			files, internal := im.Render(), 0
			inlineIncludes(files)
			for name, text := range files {
				dir, _, isZone := strings.Cut(name, "zones/")
				config := files[dir+"geodns.yaml"]
				if strings.Contains(text, "0.0.0.0/0") || strings.Contains(text, `"::/0"`) {
					t.Errorf("%s allows everyone:\n%s", name, text)
				}
				if !isZone || !strings.Contains(text, "10.1.1.10") {
					continue
				}
				internal++
				if (dir == "" && c.public) || !strings.Contains(config, c.clients) || strings.Contains(config, `allow: ["192.0.2.53"`) {
					t.Errorf("%s has the internal address, with this configuration; want %s and no public secondary:\n%s", name, c.clients, config)
				}
			}
			if internal != 2 {
				t.Errorf("%d zones have the internal address, want 2", internal)
			}
			published := strings.Contains(files["zones/example.org.zone"], "192.0.2.10") && !strings.Contains(files["geodns.yaml"], "query-allow")
			if published != c.public {
				t.Errorf("the public view is published: %v, want %v, with:\n%s", published, c.public, files["geodns.yaml"])
			}
		})
	}
}

// inlineIncludes moves the text of the shared files into the zones that include them.
func inlineIncludes(files map[string]string) {
	for name, text := range maps.Clone(files) {
		if dir, file, isInclude := strings.Cut(name, "zones/include/"); isInclude {
			delete(files, name)
			for other := range files {
				if strings.HasPrefix(other, dir+"zones/") {
					files[other] = strings.ReplaceAll(files[other], "$INCLUDE include/"+file+"\n", text)
				}
			}
		}
	}
}
