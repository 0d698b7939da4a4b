package config

import (
	"strings"
	"testing"
)

// Regression test: conflicting listen addresses passed validation, and the server then failed to
// start.
func TestOverlap(t *testing.T) {
	for _, tt := range []struct{ text, want string }{
		{`listen: ["0.0.0.0:53", "127.0.0.1:53"]`, "1:9: listen: 127.0.0.1:53 conflicts with 0.0.0.0:53 in listen"},
		{`listen: ["[::1]:53", "[::]:53"]`, "1:9: listen: [::]:53 conflicts with [::1]:53 in listen"},
		{`{listen: ["127.0.0.1:53"], tls: {listen: ["0.0.0.0:53"], certificate: a, key: b}}`, "tls.listen: 0.0.0.0:53 conflicts"},
		{`listen: ["0.0.0.0:53", "[::]:53", "127.0.0.1:54"]`, ""},
	} {
		_, err := Parse("geodns.yaml", []byte(tt.text))
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.text, err, tt.want)
		}
	}
	c, err := Parse("geodns.yaml", []byte(`{listen: ["0.0.0.0:53"], http: "127.0.0.1:53"}`))
	if err != nil || len(c.Warnings) != 1 || !c.Warnings[0].Unusable {
		t.Errorf("http on the port of listen: %v, %+v", err, c)
	}
}
