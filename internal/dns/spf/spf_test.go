package spf

import (
	"net/netip"
	"testing"
)

func txt(text string) []byte { return append([]byte{byte(len(text))}, text...) }

func TestParse(t *testing.T) {
	v4, v6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	for _, tt := range []struct {
		text         string
		kind         Kind
		result       Result
		target       string
		bits4, bits6 int
	}{
		{text: "~ALL", kind: All, result: Fail},
		{text: "?mx", kind: MX, result: Neutral, bits4: 32, bits6: 128},
		{text: "+a:Example/24", kind: A, target: "\x07example\x00", bits4: 24, bits6: 128},
		{text: "mx//64", kind: MX, bits4: 32, bits6: 64},
		{text: "a/24//64", kind: A, bits4: 24, bits6: 64},
		{text: "exp=why.example include:example.", kind: Include, target: "\x07example\x00"},
		{text: "redirect=example", kind: Redirect, target: "\x07example\x00"},
		{text: "include:%{d}.example"},
		{text: "include:"},
		{text: "ip4:192.0.2"},
		{text: "-", result: Fail},
	} {
		terms := Parse(txt("v=spf1 " + tt.text))
		if len(terms) != 1 {
			t.Errorf("Parse(%q) = %+v, want one term", tt.text, terms)
			continue
		}
		got := terms[0]
		if got.Kind != tt.kind || got.Result != tt.result || string(got.Target) != tt.target ||
			got.Around(v4).Bits() != tt.bits4 || got.Around(v6).Bits() != tt.bits6 {
			t.Errorf("Parse(%q) = %+v, want %+v", tt.text, got, tt)
		}
	}
}

func TestRedirectComesLast(t *testing.T) {
	terms := Parse(txt("v=spf1 redirect=example ip6:2001:db8::/32"))
	if len(terms) != 2 || terms[0].Net != netip.MustParsePrefix("2001:db8::/32") || terms[1].Kind != Redirect {
		t.Errorf("got %+v, want the network and then the redirect", terms)
	}
}

func TestOtherText(t *testing.T) {
	for _, text := range []string{"", "v=spf10 mx", "v=DMARC1; p=none"} {
		if terms := Parse(txt(text)); terms != nil {
			t.Errorf("Parse(%q) = %+v, want nil", text, terms)
		}
	}
}
