package config

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestFleet(t *testing.T) {
	t.Chdir(t.TempDir())
	const (
		key   = "YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWE="
		start = "site: lon\nfleet: {key-file: k, listen: "
		valid = start + `"192.0.2.1:7946", join: ["[2001:DB8::1]:7946", "ns2.example:7946"]}`
	)
	for _, tt := range []struct{ config, keys, want string }{
		{valid, key, ""},
		{valid, "\ufeff# new\r\n" + key + "\r\n\r\n", ""},
		{valid, "", "has 0 keys"},
		{valid, strings.Repeat(key+"\n", 5), "has 5 keys"},
		{valid, key + "\n" + key[4:], `k:2: expected 32 bytes in base64; copy the key file from another member of the fleet`},
		{valid, key + "\n\xff\xfeY\x00W\x00", "UTF-16"},
		{strings.TrimPrefix(valid, "site: lon\n"), key, "needs a site"},
		{"site: lon\nfleet: {key-file: k}", key, "listen is missing"},
		{"site: lon\nfleet: {listen: \"192.0.2.1:7946\"}", key, "key-file is missing"},
		{start + `"0.0.0.0:7946"}`, key, "set it as fleet.advertise"},
		{start + `"127.0.0.1:5353"}`, key, "uses the same port"},
		{start + `"192.0.2.1:7946", join: [192.0.2.2]}`, key, "use 192.0.2.2:7946"},
		{start + `"192.0.2.1:7946", join: [ns2.example]}`, key, "has no port; use ns2.example:7946"},
		{start + `"192.0.2.1:7946", join: ["192.0.2.256:7946"]}`, key, "is not an IP address"},
	} {
		if err := errors.Join(os.WriteFile("c", []byte("zones: .\nstore: \"\"\n"+tt.config), 0o600), os.WriteFile("k", []byte(tt.keys), 0o600)); err != nil {
			t.Fatal(err)
		}
		c, err := Load("c")
		switch {
		case (err == nil) != (tt.want == "") || err != nil && (!strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), key[4:])):
			t.Errorf("%s with %q: %v, want %q", tt.config, tt.keys, err, tt.want)
		case err == nil && (len(c.Fleet.Keys) != 1 || string(c.Fleet.Keys[0].Reveal()) != strings.Repeat("a", FleetKeySize) ||
			!slices.Equal(c.Fleet.Join, []string{"[2001:db8::1]:7946", "ns2.example:7946"})):
			t.Errorf("with the key file %q, the fleet is %+v; want its one key and both entries of join", tt.keys, c.Fleet)
		}
	}
	for rest, want := range map[string]string{
		`"192.0.2.1:7946", join: ["192.0.2.2:7946", "[2001:db8::2]:7946"]}`:   "fleet.join[1]: [2001:db8::2]:7946 cannot be in a fleet with 192.0.2.1:7946",
		`"127.0.0.1:7946", join: ["192.0.2.2:7946"]}`:                         "fleet.join[0]: 192.0.2.2:7946 cannot reach this server at 127.0.0.1:7946",
		`"127.0.0.1:7946", join: ["127.0.0.2:7946", "ns2.example:7946"]}`:     "",
		`"[::]:7946", advertise: "192.0.2.1:7946", join: ["192.0.2.2:7946"]}`: "",
	} {
		if err := os.WriteFile("c", []byte("zones: .\nstore: \"\"\n"+start+rest), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := Load("c")
		if err != nil {
			t.Fatal(err)
		}
		if (len(c.Warnings) == 0) != (want == "") || want != "" && !strings.Contains(c.Warnings[0].Message, want) {
			t.Errorf("%s: warnings %v, want %q", rest, c.Warnings, want)
		}
	}
}
