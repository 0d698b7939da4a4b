package main

import (
	"bytes"
	"strings"
	"testing"
)

func TestCheckReadsConfigurationOfClone(t *testing.T) {
	makeClone := func(zone string) string {
		zones := zoneFiles(t, map[string]string{"example.org.zone": zone})
		const secret = "notifications: {receivers: [{name: chat, url-file: absent.secret}]}\n"
		return zoneFiles(t, map[string]string{"geodns.yaml": secret + "zones: " + zones + "\n"})
	}
	good := makeClone(checkedTop)
	broken := makeClone(checkedTop + "mx1 A 192.0.2.256\n")
	invalid := zoneFiles(t, map[string]string{"geodns.yaml": "zoens: .\n"})
	withZone := zoneFiles(t, map[string]string{"geodns.yaml": "zoens: .\n", "example.org.zone": checkedTop})
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"--strict " + good, exitOK, "5 records: ok"},
		{broken, exitFailure, "192.0.2.256"},
		{withZone + " " + broken + " " + good, exitFailure, "192.0.2.256"},
		{invalid, exitConfig, "zoens"},
		{withZone, exitOK, "5 records: ok"},
		{t.TempDir(), exitOK, "no zone files"},
	} {
		var out bytes.Buffer
		if code := run(strings.Fields("check "+c.args), &out, &out); code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("check %s exits with %d and prints %q, want %d and %q", c.args, code, &out, c.code, c.want)
		}
	}
}
