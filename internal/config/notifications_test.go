package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestUnusableReceiverSecrets(t *testing.T) {
	for _, c := range []struct{ settings, url, secret, want string }{
		{"secret-file: s", "https://a.example", "\n", "on one line"},
		{"secret-file: s", "https://a.example", "hush\nhush", "on one line"},
		{"secret-file: s", "https://me:hush@a.example", "hush", "already has a login"},
		{"secret-file: hush", "https://a.example", "", "file not found"},
		{"format: pagerduty", "https://a.example", "", "integration key"},
	} {
		text := "notifications: {receivers: [{name: a, url-file: u, " + c.settings + "}]}\n"
		cfg, err := loadWith(t, map[string]string{"geodns.yaml": text, "u": c.url, "s": c.secret})
		if err != nil {
			t.Fatal(err)
		}
		if got := cfg.Warnings.Error(); !strings.Contains(got, c.want) || strings.Contains(got, "hush") {
			t.Errorf("%+v: got the warnings %q, want %q and no secret", c, got, c.want)
		}
	}
}

func TestReceiverErrorsHideURLs(t *testing.T) {
	for receivers, want := range map[string]string{
		`"https://192.0.2.1/hush"`:                        "must be a list",
		`["https://192.0.2.1/hush"]`:                      "must be a mapping",
		`[{name: a, url: "https://192.0.2.1/hush"}]`:      "url-file",
		`[{name: "https://192.0.2.1/hush", url-file: a}]`: "needs a name",
		`[{name: a, url-file: a, secret: hush}]`:          "secret-file",
		`[{name: a, url-file: a, format: slack}]`:         "expected one of geodns, pagerduty",
		`[{name: a, url-file: a, level: error}]`:          "expected one of notice, warning",
		`[{name: a, command: [/bin/true], format: ntfy}]`: `remove "format"`,
		`[{name: a}]`: "must set either",
		`[{name: a, url-file: a, command: [/bin/true]}]`:   "must set either",
		`[{name: a, url-file: a}, {name: a, url-file: b}]`: "duplicate",
	} {
		_, err := Parse("geodns.yaml", []byte("notifications:\n  receivers: "+receivers))
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "hush") {
			t.Errorf("%s: got %q, want %q and no URL", receivers, got, want)
		}
	}
}
