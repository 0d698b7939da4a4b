package zonefile

import (
	"strings"
	"testing"

	"geodns/internal/dns/wire"
)

func TestAlias(t *testing.T) {
	const record = `._alias._steer.example. 60 IN TXT "v=alias1; target=`
	for text, want := range map[string]string{
		"@ ALIAS Shop.CDN.example.net.":                       record[1:] + `shop.cdn.example.net."`,
		"*.a IN aname own\n TXT x":                            "*.a" + record + "own.example.\"\n*.a.example. 60 IN TXT \"x\"",
		"$ORIGIN sub.example.\nwww ALIAS @":                   "www.sub" + record + `sub.example."`,
		"$GENERATE 1-1 n$ ALIAS h$.example.net.":              "n1" + record + `h1.example.net."`,
		`www TYPE65401 \# 1 00`:                               `www.example. 60 IN TYPE65401 \# 1 00`,
		`@ TYPE65401 \# 6 026c62017800`:                       "replace the type and data with: ALIAS lb.x.",
		`@ TYPE65402 \# 4 00010178`:                           "LUA record of PowerDNS",
		"@ HTTPS 1 . ipv4hint=auto":                           "list the addresses",
		"www AWS ALIAS A lb. Z1 false":                        "geodns import route53",
		"www ALIAS":                                           "3:5: an ALIAS record needs exactly one target",
		"www ALIAS a. b.":                                     "3:14: an ALIAS record needs exactly one target",
		"www ALIAS 192.0.2.1":                                 `3:11: the target "192.0.2.1" is not a valid hostname`,
		"www ALIAS https://shop.example.net/":                 "is not a valid hostname",
		"www ALIAS *.example.net.":                            "is not a valid hostname",
		"www ALIAS .":                                         "is not a valid hostname",
		strings.Repeat("abcdefghi.", 23) + "abcdefg ALIAS a.": "too long for an ALIAS",
	} {
		var got []string
		o := Options{File: "z", Origin: []byte("\x07example\x00")}
		_, _ = Parse(strings.NewReader("$TTL 60\n@ SOA ns h 1 2 3 4 5\n"+text), o, func(rr *wire.RR, _ Pos) error {
			got = append(got, Lines([]wire.RR{*rr}, 1)...)
			return nil
		}, func(f Finding) { got = append(got, f.String()) })
		if all := strings.Join(got[1:], "\n"); !strings.Contains(all, want) {
			t.Errorf("%q: got\n%s\nwant %s", text, all, want)
		}
	}
}

// PowerDNS sorts the SOA among the other records, and Cloudflare omits the final dot of its owner.
func TestExportedApex(t *testing.T) {
	const soa, aliased = " 60 SOA ns. h. 1 2 3 4 5\n", "www.a._alias._steer.shop.example."
	for text, want := range map[string]string{
		"$ORIGIN .\nwww.a.shop.example 60 ALIAS lb.\n TXT x\nshop.example" + soa: "3 www.a.shop.example. 4 shop.example. 2 " + aliased,
		"$ORIGIN a\nwww 60 ALIAS lb.\nshop.example." + soa + " NS ns.":           "3 shop.example. 2 " + aliased + " 4 shop.example.",
		"www.a 60 ALIAS lb.":                        "1 " + aliased,
		"Shop.example" + soa + " NS ns.":            "warning 1 shop.example. 2 shop.example.",
		"$ORIGIN shop.example.\nshop.example" + soa: "warning 2 shop.example.",
		"$ORIGIN co.\nco" + soa:                     "2 co.co.",
	} {
		var got []string
		stats, _ := Parse(strings.NewReader(text), Options{Origin: []byte(Apex("shop.example"))}, func(rr *wire.RR, at Pos) error {
			got = append(got, itoa(at.Line), wire.NameString(rr.Owner))
			return nil
		}, func(f Finding) {
			if f.Rule == "foreign" {
				got = append(got, "warning")
			}
		})
		if strings.Join(got, " ") != want || stats.Errors > 0 {
			t.Errorf("%q: got the lines and owners %q and %d errors, want %s", text, got, stats.Errors, want)
		}
	}
}

// Regression: other uses of the private types of PowerDNS got a warning, which fails geodns check --strict.
func TestOwnPrivateTypes(t *testing.T) {
	for _, text := range []string{`@ 60 TYPE65401 \# 3 016100`, `@ 60 TYPE65402 \# 3 010203`} {
		stats, err := Parse(strings.NewReader(text), Options{Origin: []byte(Apex("example"))},
			func(*wire.RR, Pos) error { return nil }, func(f Finding) { t.Errorf("%s: got %v, want no finding", text, f) })
		if err != nil || stats.Records != 1 {
			t.Errorf("%s: got %d records and %v, want one record", text, stats.Records, err)
		}
	}
}
