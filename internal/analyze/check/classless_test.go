package check

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"geodns/internal/change/zonedir"
)

// checkZones checks zones in files that are named as geodns advises.
func checkZones(t *testing.T, records map[string]string) Report {
	t.Helper()
	var files []string
	for zone, text := range records {
		files = append(files, write(t, zonedir.FileName(zone), "$ORIGIN "+zone+".\n"+adviceTop+text))
	}
	return Files(files, Options{})
}

func rulesOf(r Report) string {
	var ids []string
	for _, f := range r.Findings {
		ids = append(ids, f.Rule)
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

const (
	wholeNetwork = "2.0.192.in-addr.arpa"
	steeredMail  = "mail 30 A 192.0.2.130\nmail 30 A 198.51.100.1\nmail._steer TXT \"v=steer2; check=smtp\"\n"
)

// reverseMistakes has records for example.org, the PTR records by last octet, and the rules that must report them.
var reverseMistakes = []struct{ forward, ptrs, want string }{
	{"@ MX 10 a\na A 192.0.2.130\n", "130 PTR a.example.org.\n", ""},
	{steeredMail, "130 PTR mail.example.org.\n", "ptr-steered"},
	{"", "130 PTR gone.example.org.\n", "ptr-no-address"},
	{"a A 198.51.100.1\n", "130 PTR a.example.org.\n", "ptr-no-address"},
	{"a A 192.0.2.131\n", "130 PTR x.example.net.\n", "address-no-ptr"},
	{"@ MX 10 a\na A 192.0.2.131\n", "130 PTR x.example.net.\n", "mail-reverse"},
	{"@ MX 10 a\na A 192.0.2.130\n", "130 PTR 192-0-2-130.example.net.\n", "mail-dynamic"},
}

// Regression: the rules knew only reverse names with four octets.
func TestClasslessZones(t *testing.T) {
	for _, label := range []string{"128/26", "128-26", "128_26", "26/128", "128-191", "129-190", "128", "sub128", "128.26"} {
		zone := label + "." + wholeNetwork
		parent := fmt.Sprintf("%s NS ns1.example.net.\n NS ns2.example.net.\n$GENERATE 129-190 $ CNAME $.%[1]s\n", label)
		for _, m := range reverseMistakes {
			zones := map[string]string{"example.org": m.forward, zone: m.ptrs}
			for range 2 {
				if r := checkZones(t, zones); rulesOf(r) != m.want {
					t.Errorf("%q: got %v, want %q", zones, r.Findings, m.want)
				}
				zones[wholeNetwork] = parent
			}
		}
		neighbours := "@ MX 10 a\na A 192.0.2.127\nb A 192.0.2.192\nc A 192.0.3.131\n"
		if r := checkZones(t, map[string]string{"example.org": neighbours, zone: "130 PTR x.example.net.\n"}); len(r.Findings) > 0 {
			t.Errorf("%s: got %v for addresses outside the zone, want no finding", zone, r.Findings)
		}
		if r := checkZones(t, map[string]string{zone: "300 PTR a.example.\n130.2 PTR a.example.\n"}); rulesOf(r) != "reverse-name reverse-name" {
			t.Errorf("%s: got %v, want two invalid reverse names", zone, r.Findings)
		}
	}
}

func TestRedirectedReverseNames(t *testing.T) {
	for _, m := range reverseMistakes {
		for _, zones := range []map[string]string{
			{"example.org": m.forward + "$ORIGIN rev\n" + m.ptrs, wholeNetwork: "$GENERATE 129-190 $ CNAME $.rev.example.org.\n"},
			{"example.org": m.forward + "$ORIGIN rev\n" + m.ptrs, "0.192.in-addr.arpa": "2 DNAME rev.example.org.\n"},
			{"example.org": m.forward, "0/22.0.192.in-addr.arpa": "$ORIGIN 2\n" + m.ptrs},
			{"example.org": m.forward, wholeNetwork: "130 CNAME 130.a\n$ORIGIN a\n" + m.ptrs},
		} {
			if r := checkZones(t, zones); rulesOf(r) != m.want {
				t.Errorf("%q: got %v, want %q", zones, r.Findings, m.want)
			}
		}
	}
	// Without the provider's zone, only the last octet is known.
	for owner, want := range map[string]string{"130.rev": "ptr-steered", "131.rev": "", "printer": ""} {
		if r := checkZones(t, map[string]string{"example.org": steeredMail + owner + " PTR mail\n"}); rulesOf(r) != want {
			t.Errorf("PTR at %s: got %v, want %q", owner, r.Findings, want)
		}
	}
}

func TestAdviceOnMissingCNAME(t *testing.T) {
	zones := map[string]string{
		"example.org": "a A 192.0.2.130\n", "128/26." + wholeNetwork: "130 PTR a.example.org.\n",
		wholeNetwork: "128/26 NS ns1.example.net.\n NS ns2.example.net.\n",
	}
	before := checkZones(t, zones)
	if rulesOf(before) != "address-no-ptr" || !strings.Contains(before.Findings[0].Remedy, " CNAME ") {
		t.Fatalf("got %v, want the advice to add a CNAME", before.Findings)
	}
	zones[wholeNetwork] += strings.TrimPrefix(before.Findings[0].Remedy, "add one: ")
	if after := checkZones(t, zones); len(after.Findings) > 0 {
		t.Errorf("got %v after following the advice, want no finding", after.Findings)
	}
}

func TestGuessRange(t *testing.T) {
	for _, c := range []struct {
		label      string
		used, want octetRange
	}{
		{"0-25", octetRange{1, 1}, octetRange{0, 127}},
		{"0-31", octetRange{1, 1}, octetRange{0, 31}},
		{"24-29", octetRange{25, 25}, octetRange{24, 31}},
		{"10-20", octetRange{11, 11}, octetRange{10, 20}},
		{"128", octetRange{129, 140}, octetRange{128, 143}},
		{"customer42", octetRange{129, 140}, octetRange{129, 140}},
		{"sub0", octetRange{129, 140}, octetRange{129, 140}},
		{"acme", octetRange{129, 140}, octetRange{129, 140}},
		{"128-99999999999", octetRange{129, 140}, octetRange{129, 140}},
		{"128/26", octetRange{256, -1}, octetRange{128, 191}},
	} {
		if got := guessRange(numbersIn(append([]byte{byte(len(c.label))}, c.label...)), 24, c.used); got != c.want {
			t.Errorf("%s with PTR records for %v: got %v, want %v", c.label, c.used, got, c.want)
		}
	}
}
