package offline

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"geodns/internal/analyze/check"
	"geodns/internal/geo"
	"geodns/tests/harness/suite"
)

// Each error in the geolocation files is reported separately.
func TestCheckGeoErrors(t *testing.T) {
	one, two := geo.Error{File: "a", Line: 1, Message: "x"}, geo.Error{File: "b", Message: "y"}
	tests := []struct {
		err  error
		want []geo.Error
	}{
		{nil, nil},
		{one, []geo.Error{one}},
		{errors.Join(one, geo.Errors{two, one}), []geo.Error{one, two, one}},
		{fmt.Errorf("in front: %w", geo.Errors{two}), []geo.Error{two}},
		{errors.New("z"), []geo.Error{{Message: "z"}}},
		{fmt.Errorf("w: %w", os.ErrNotExist), []geo.Error{{Message: "w: file does not exist"}}},
	}
	for _, tt := range tests {
		if d := cmp.Diff(tt.want, geoErrors(tt.err)); d != "" {
			t.Errorf("%v (-want +got):\n%s", tt.err, d)
		}
	}
}

// check warns about a name server that gets a steered zone without its steering, and about no other.
func TestCheckPlainSecondary(t *testing.T) {
	suite.Slow(t)
	const (
		keys = "keys: [{name: a., algorithm: hmac-sha256, secret: MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDE=}, {name: b., algorithm: hmac-sha256, secret: MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDI=}]\n"
		top  = "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\n@ NS ns2\nns1 A 192.0.2.53\nns2 A 198.51.100.53\nwww A 192.0.2.1\n"
		www  = "www._steer TXT \"v=steer2; check=none\"\n"
	)
	for _, tt := range []struct{ name, transfer, zone, want string }{
		{"by address", `allow: [{peer: 198.51.100.53, strip: true}]`, www, "ns2.example. gets"},
		{"by key", `allow: [{peer: "key:a.", strip: true}], notify: [{to: "198.51.100.53:53", key: a.}]`, www, "ns2.example. gets"},
		{"a key at an unknown address", `allow: [{peer: "key:a.", strip: true}], notify: [ns]`, www, "ns2.example. may be"},
		{"a name server at an unknown address", `allow: [198.51.100.53, {peer: 203.0.113.1, strip: true}]`, www + "@ NS ns.hoster.test.\n", "ns.hoster.test. may be"},
		{"within a network that steers", `allow: [198.51.100.0/24, {peer: 198.51.100.53, strip: true}]`, www, "ns2.example. gets"},
		{"not a name server", `allow: [198.51.100.53, {peer: 203.0.113.1, strip: true}]`, www, ""},
		{"a key that is elsewhere", `allow: ["key:b.", {peer: "key:a.", strip: true}], notify: [{to: "203.0.113.1:53", key: a.}]`, www, ""},
		{"all name servers steer", `allow: ["key:b.", {peer: "key:a.", strip: true}], notify: [{to: "198.51.100.53:53", key: b.}]`, www, ""},
		{"no steering", `allow: [{peer: 198.51.100.53, strip: true}]`, "", ""},
		{"no strip", `allow: [198.51.100.53]`, www + "@ NS ns.hoster.test.\n", ""},
	} {
		dir := t.TempDir()
		for file, text := range map[string]string{"geodns.yaml": keys + "zones: .\ntransfer: {" + tt.transfer + "}\n", "example.zone": top + tt.zone} {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		report, err := Check(filepath.Join(dir, "geodns.yaml"), nil, check.Options{})
		if err != nil || report.Errors() > 0 {
			t.Fatalf("%s: Check gives %v and the findings %v, want no errors", tt.name, err, report.Findings)
		}
		var got []string
		for _, f := range report.Findings {
			if f.Rule == "steer-secondary" {
				got = append(got, f.Message)
			}
		}
		if len(got) != min(len(tt.want), 1) || len(got) > 0 && !strings.Contains(got[0], tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
