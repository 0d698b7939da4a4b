package zonefile

import (
	"strings"
	"testing"

	"geodns/internal/dns/wire"
)

// findingsOf parses a file of the zone example.
func findingsOf(t *testing.T, text string) (list []Finding) {
	t.Helper()
	o := Options{File: "f", Origin: []byte("\x07example\x00")}
	if _, err := Parse(strings.NewReader(text), o, func(*wire.RR, Pos) error { return nil }, func(f Finding) { list = append(list, f) }); err != nil {
		t.Fatal(err)
	}
	return list
}

func TestOtherFormatsAreNamed(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{"# our zones\n.example.org:192.0.2.53:a:259200\n=www.example.org:192.0.2.1\n", "tinydns"},
		{"Zexample.org:ns.example.org:hostmaster.example.org\n+www.example.org:192.0.2.1\n", "tinydns"},
		{"---\n? ''\n: - type: A\n    value: 192.0.2.1\n", "octoDNS"},
		{"\ufeffwww:\r\n  type: A\r\n  values: [192.0.2.1]\r\n", "octoDNS"},
		{"listen: [\"127.0.0.1:53\"]\nzones: zones\n", "--config"},
		{"{ \"serial\": 1,\n  \"data\": {\n \"www\": {\"a\": [[\"192.0.2.1\", 10]]}}}\n", "abh/geodns"},
		{"{\n \"ResourceRecordSets\": []\n}\n", "import route53"},
		{"var REG = NewRegistrar(\"none\");\nD(\"example.org\", REG, A(\"@\", \"192.0.2.1\"));\n", "dnscontrol"},
		{"// local\nzone \"example.org\" {\n type primary;\n};\n", "import bind"},
		{"version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 1\n", "git lfs pull"},
		// These are zone files with a mistake.
		{"zone 60 A nonsense\n", "not a valid IPv4 address"},
		{"www: 60 A 192.0.2.1\nftp A nonsense\n", "not a valid IPv4 address"},
	} {
		got := findingsOf(t, tt.text)
		if n := len(got); n == 0 || got[n-1].Severity != Error || !strings.Contains(got[n-1].String(), tt.want) || (n > 1 && got[0].Severity == Error) {
			t.Errorf("%q: got %v, want one error with %q", tt.text, got, tt.want)
		}
	}
}

func TestMisreadComments(t *testing.T) {
	const data = `does not start a comment in a zone file, so the rest of the line is read as data; start comments with ";"`
	for _, tt := range []struct{ line, want string }{
		{`@ TXT "v=spf1 -all" # mail`, `2:21: warning: "#" ` + data},
		{`@ TXT "v=spf1 -all"#mail`, `2:20: warning: "#" ` + data},
		{`@ TXT "v=spf1 -all" //mail`, `2:21: warning: "//" ` + data},
		{"@ TXT ( a /* first */\n b )", `2:11: warning: "/*" ` + data},
		{`#old CNAME www`, `2:1: warning: "#" does not start a comment in a zone file, so this record is served`},
		{`# web servers`, `2:1: "#" does not start a comment in a zone file; start comments with ";"`},
		{`www A 192.0.2.1 # web`, `2:17: "#" does not start a comment in a zone file; start comments with ";"`},
		{`www A nonsense # web`, `2:7: "nonsense" is not a valid IPv4 address`},
		{`www A 192.0.2.1 ; AWS routing="FAILOVER" failover="SECONDARY"`, "2:1: warning: this record has a routing policy of Route 53"},
		{`www A 192.0.2.1 ; cf_tags=cf-proxied:true`, "2:1: warning: Cloudflare proxied this record"},
		{`www A 192.0.2.1 ; cf_tags=cf-proxied:false`, ""},
		{`; www A 192.0.2.1 ; AWS routing="FAILOVER"`, ""},
		{`@ TXT "#1" a#b \#c ; # fine`, ""},
		{`@ DNSKEY 256 3 8 AwEA //8=`, ""},
	} {
		got := findingsOf(t, "$TTL 60\n"+tt.line+"\nnext A 192.0.2.2\n")
		if tt.want == "" && len(got) > 0 {
			t.Errorf("%s: got %v, want no finding", tt.line, got)
		}
		if tt.want != "" && (len(got) != 1 || !strings.HasPrefix(got[0].String(), "f:"+tt.want)) {
			t.Errorf("%s: got %v, want only %s", tt.line, got, tt.want)
		}
	}
}
