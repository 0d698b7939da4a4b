package config

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Each setting must mean the same with and without the parts in angle brackets.
func TestOptionalParts(t *testing.T) {
	const key = "\nkeys: [{name: xfer., algorithm: hmac-sha256, secret: bXVzdCBiZSAzMiByYW5kb20gb2N0ZXRzLCByZWFsbHk=}]"
	for _, setting := range []string{
		`listen: ["127.0.0.1<:53>", "<[>::1<]:53>", "[2001:db8::53]<:53>"]`,
		`probe-resolver: "192.0.2.1<:53>"`,
		`dnssec: {resolver: "192.0.2.1<:53>"}`,
		`anchors: ["192.0.2.1<:53>", "dns://198.51.100.1<:53>"]`,
		`transfer: {notify: ["192.0.2.1<:53>", {to: "192.0.2.2<:53>", key: xfer.}]}`,
		`transfer: {decisions: ["<key:>xfer."]}`,
		`secondary: [{zone: a.example, key: xfer., primaries: ["192.0.2.1<:53>", {at: "192.0.2.2<:853>", tls: on}]}]`,
		`catalog: {consume: [{zone: a.example, primaries: ["192.0.2.1<:853>", {at: "192.0.2.2<:53>", tls: off}], tls: on, key: xfer.}]}`,
	} {
		want, err := Parse("geodns.yaml", []byte(regexp.MustCompile(`[<>]`).ReplaceAllString(setting, "")+key))
		if err != nil {
			t.Errorf("%s: got %v for the long form, want no error", setting, err)
			continue
		}
		got, err := Parse("geodns.yaml", []byte(regexp.MustCompile(`<.*?>`).ReplaceAllString(setting, "")+key))
		if err != nil {
			t.Errorf("%s: got %v for the short form, want no error", setting, err)
		} else if d := cmp.Diff(want, got, compareAddrs); d != "" {
			t.Errorf("%s (-long +short):\n%s", setting, d)
		}
	}
}

func TestWordsOfOtherServers(t *testing.T) {
	for setting, want := range map[string]string{
		`slave: []`:                           "use secondary",
		`masters: []`:                         "use primaries in an entry of secondary",
		`secondary: [{zone: a, masters: []}]`: "use primaries in an entry of secondary",
		`allow-transfer: []`:                  "use transfer.allow",
		`transfer: {Also_Notify: []}`:         "use transfer.notify",
		`zone: {a: {allow-update: []}}`:       "use updates",
		`zone: {a: {allow-transfer: []}}`:     "use transfer.allow",
		`zone: {a: {type: slave}}`:            "under secondary",
		`gslb: on`:                            "docs/steering.md",
		`api: {listen: [127.0.0.1]}`:          "has no port",
	} {
		if _, err := Parse("geodns.yaml", []byte(setting)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", setting, err, want)
		}
	}
}
