package config

import (
	"slices"
	"strings"
	"testing"
)

func TestHeadersAsPeopleSaveThem(t *testing.T) {
	got, err := loadWith(t, map[string]string{
		"geodns.yaml": `checks: {web: {headers: {X-A: "1"}, headers-file: h, networks: [192.0.2.0/24]}}`,
		"h":           "\ufeffAuthorization:Bearer a b \r\n\r\n# rotated yearly\r\nX-B: 2",
	})
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, h := range got.Check("web").Headers {
		lines = append(lines, string(h.Reveal()))
	}
	if want := []string{"X-A: 1", "Authorization: Bearer a b", "X-B: 2"}; !slices.Equal(lines, want) {
		t.Errorf("%q, want %q", lines, want)
	}
}

func TestWebEntryErrorsShowNoSecret(t *testing.T) {
	const nets = ", networks: [192.0.2.0/24]"
	for entry, want := range map[string]string{
		`headers: {A: SECRET}`:                `needs "networks"`,
		`headers: SECRET` + nets:              "must be a mapping",
		`headers: ["A: SECRET"]` + nets:       "must be a mapping",
		`headers: {A SECRET}` + nets:          "needs a name and a quoted value",
		`headers: {A SECRET: b}` + nets:       "is not a valid header",
		`headers: {A: "SECRET\nB: c"}` + nets: "contains a line break",
		`headers: {Host: SECRET}` + nets:      "host= tag",
		`headers-file: SECRET` + nets:         "file not found",
		`headers-file: token` + nets:          "line 1 of token is not a valid header",
		`headers-file: empty` + nets:          "is empty",
		`ca-file: token`:                      "no certificate found",
		`ca-file: missing`:                    "file not found",
		`ca-file: token` + nets:               "cannot be combined",
		`user: u, tls: "on", ca-file: token`:  "has no effect",
		`user: u, headers: {A: SECRET}`:       "cannot be combined",
	} {
		_, err := loadWith(t, map[string]string{"geodns.yaml": "checks: {web: {" + entry + "}}", "token": "SECRET\n", "empty": ""})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: %v, want %q", entry, err, want)
		}
	}
	got, err := loadWith(t, map[string]string{"geodns.yaml": "checks: {web: {headers: {A: b}" + nets + "}}"}, "geodns.yaml")
	if err != nil || len(got.Warnings) != 1 || !strings.Contains(got.Warnings[0].Message, "use headers-file") {
		t.Errorf("a configuration that others can read: %v, %v", got, err)
	}
}
