package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestReceiverErrorsHideURLs(t *testing.T) {
	for receivers, want := range map[string]string{
		`"https://192.0.2.1/hush"`:                        "must be a list",
		`["https://192.0.2.1/hush"]`:                      "must be a mapping",
		`[{name: a, url: "https://192.0.2.1/hush"}]`:      "url-file",
		`[{name: "https://192.0.2.1/hush", url-file: a}]`: "needs a name",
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
