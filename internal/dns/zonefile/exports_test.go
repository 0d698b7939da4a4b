package zonefile

import (
	"slices"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
)

func TestMarksOfExports(t *testing.T) {
	const aligned = "ns               IN A     192.0.2.53\n"
	for text, want := range map[string]string{
		"www A 192.0.2.1 ; cf_tags=cf-proxied:true":                  "2:1: warning: Cloudflare proxied",
		`www CNAME a. ; CF_PROXY_ON CF_COMMENT="shop"`:               "2:1: warning: Cloudflare proxied",
		"www ALIAS a.example. ; CF_PROXY_ON":                         "2:1: warning: Cloudflare proxied",
		`www A 192.0.2.1 ; AWS routing="WEIGHTED" weight=1`:          "routing policy of Route 53",
		"\n;@                IN ALIAS shop.example.\r\n":             `3:1: warning: the ALIAS record of "@" is only a comment`,
		";www        60    IN R53_ALIAS lb.example. atype=A":         "geodns has no such type",
		aligned + ";customer-portal 60 IN URL   https://example.net": "the URL record",
		aligned + ";customer-portal-eu IN ALIAS shop.example.":       "the ALIAS record",
		"pc [AGE:3712345] 1200 A 192.0.2.1":                          "2:4: \"[AGE:3712345]\" is a timestamp of Windows DNS",

		"www A 192.0.2.1 ; cf_tags=cf-proxied:false":         "",
		"www CNAME a. ; CF_CNAME_FLATTEN_ON":                 "",
		";www              IN A     192.0.2.1 ; CF_PROXY_ON": "",
		";@ IN ALIAS old.example.":                           "",
		";@ 30 ALIAS www.lb":                                 "",
		";@               IN ALIAS old.example.":             "",
		"; @               IN ALIAS old.example.":            "",
		";customer-portal-eu IN ALIAS shop.example.":         "",
		aligned + ";www.example.org. IN ALIAS a.example.":    "",
		";www\t60\tIN\tLUA\tA \"pickrandom({'a'})\"":         "",
	} {
		var got []string
		o := Options{File: "z", Origin: []byte(Apex("example"))}
		_, _ = Parse(strings.NewReader("$TTL 60\n"+text), o,
			func(*wire.RR, Pos) error { return nil }, func(f Finding) { got = append(got, f.String()) })
		if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// The comment may lie across the end of the lexer's buffer.
func TestDisabledRecordIsReportedOnce(t *testing.T) {
	for padding := firstBuffer - 50; padding < firstBuffer; padding++ {
		text := strings.Repeat("\n", padding) + ";@                IN ALIAS shop.example.\n@ 60 TXT a\n"
		var lines []int
		_, _ = Parse(strings.NewReader(text), Options{Origin: []byte(Apex("example"))},
			func(*wire.RR, Pos) error { return nil }, func(f Finding) { lines = append(lines, f.Pos.Line) })
		if len(lines) != 1 || lines[0] != padding+1 {
			t.Errorf("got findings in the lines %v, want one in line %d", lines, padding+1)
		}
	}
}

func TestBothMarksCountAsProxied(t *testing.T) {
	o := Options{Origin: []byte(Apex("example")), Entry: new(Entry)}
	var got []bool
	_, _ = Parse(strings.NewReader("a 60 CNAME b. ; cf_tags=cf-proxied:true\nb CNAME c. ; CF_PROXY_ON\nc CNAME d.\n"), o,
		func(*wire.RR, Pos) error {
			got = append(got, o.Entry.IsProxied())
			return nil
		}, func(Finding) {})
	if want := []bool{true, true, false}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
