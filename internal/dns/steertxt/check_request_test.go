package steertxt

import (
	"strings"
	"testing"
)

// The last of several overrides wins, also in a check that has no host= of its own.
func TestOverriddenHost(t *testing.T) {
	site, node := &Overrides{Hosts: []Override{{Value: "site."}}}, &Overrides{Hosts: []Override{{Value: "node."}}}
	for tags, sni := range map[string]string{"type=smtp; tls=yes": "node", "type=https; host=a": "node", "type=https; sni=a": "a.example", "type=http": ""} {
		c, _ := ParseCheck([]byte("v=check2; "+tags), Origin{Apex: []byte("\x07example\x00")})
		if got := c.Overridden("web", "", site, node).SNI; got != sni {
			t.Errorf("%s: the overridden SNI is %q, want %q", tags, got, sni)
		}
	}
}

// A record can add a header or a line, but nothing after it.
func TestRequestProblems(t *testing.T) {
	for tags, want := range map[string]string{
		"type=http; header=X-A: 1\r\nX-B: 2":             "contains a line break",
		"type=http; header=X-A\n: 1":                     "is not a valid header",
		"type=http; header=GET / HTTP/1.1":               "is not a valid header",
		"type=http; header=flush_all :":                  "is not a valid header",
		"type=http; header=HOST: other":                  "host= tag",
		"type=http; header=Content-Length: 5":            "sets content-length",
		"type=http; header=X-HTTP-Method-Override: POST": "sets x-http-method-override",
		"type=http; header=X-A: 1; header=x-a: 2":        "appears twice",
		"type=tcp; port=1; header=X-A: 1":                "does not apply",
		"type=tcp; port=1; send=a\nb":                    "contains a line break",
		"type=tcp; port=1; send=PING\\r\\n":              "geodns adds CR LF",
		"type=smtp; send=DATA":                           "does not apply",
		"type=tcp; port=1; use=ca":                       "requires TLS",
	} {
		if _, problems := ParseCheck([]byte("v=check2; "+tags), Origin{Apex: apex}); !strings.Contains(show(problems), want) {
			t.Errorf("%q: %s, want %q", tags, show(problems), want)
		}
	}
	const text = "v=check2; type=http; header=Accept: a/b, c/d%3Bq=1; header=X-A: 1; use=web"
	if c, problems := ParseCheck([]byte(strings.Replace(text, "A: 1", "A :1", 1)), Origin{Apex: apex}); len(problems) > 0 || c.String() != text {
		t.Errorf("ParseCheck = %s with problems %s, want %s without any", c, show(problems), text)
	}
}
