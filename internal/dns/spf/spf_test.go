package spf

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
)

func parse(t *testing.T, terms string) Record {
	t.Helper()
	r, ok := Parse(wire.AppendText(nil, "v=spf1 "+terms))
	if !ok {
		t.Fatalf("%q is not taken for an SPF record", terms)
	}
	return r
}

func TestParse(t *testing.T) {
	const name = "\x01x\x07example\x00"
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
		{text: "+a:X.Example/24", kind: A, target: name, bits4: 24, bits6: 128},
		{text: "mx//64", kind: MX, bits4: 32, bits6: 64},
		{text: "a/24//64", kind: A, bits4: 24, bits6: 64},
		{text: "a/0//0", kind: A},
		{text: `a:0/25.\065.example/24`, kind: A, target: "\x040/25\x04\\065\x07example\x00", bits4: 24, bits6: 128},
		{text: "exp=why.example include:x.example.", kind: Include, target: name},
		{text: "redirect=x.example", kind: Redirect, target: name},
		{text: "REDIRECT=x.example", kind: Redirect, target: name},
		{text: "exists:x.example", kind: Exists, target: name},
		{text: "redirect=x.example -all include:x..example", kind: All, result: Fail},
		{text: "  ip4:192.0.2.7/24  ra=postmaster ra= x.y-z_1=%{c}%%/: ", kind: Network},
		{text: "ip6:::FFFF:192.0.2.1", kind: Network},
		{text: "include:%{d}.example"},
		{text: "exists:%{IR}.%{l1r+-}%_%-._spf.%{d2}"},
		{text: "redirect=%{d}"},
		{text: "ptr"},
		{text: "ptr:x.example"},
		{text: "exists:x..example"},
		{text: "exists:" + strings.Repeat("x", 300) + ".example"},
	} {
		r := parse(t, tt.text)
		if len(r.Terms) != 1 || r.Mistakes != nil {
			t.Errorf("Parse(%q) = %+v, want one valid term", tt.text, r)
			continue
		}
		got := r.Terms[0]
		if got.Kind != tt.kind || got.Result != tt.result || string(got.Target) != tt.target ||
			got.Around(v4).Bits() != tt.bits4 || got.Around(v6).Bits() != tt.bits6 {
			t.Errorf("Parse(%q) = %+v, want %+v", tt.text, got, tt)
		}
	}
}

var mistakes = []string{
	"-", "--all", "all.", "-all:x.example", "all/8", "-all#ours", "mx,", "mx;", "mx\t-all", "–all", "inlcude:x.example", "192.0.2.1",
	"ipv4:192.0.2.1", "ip4", "ip4:", "ip4/24", "ip4:192.0.2", "ip4:192.0.2.01", "ip4:192.0.2.256", "ip4:192.0.2.1/33", "ip4:192.0.2.1/024",
	"ip4:192.0.2.1/", "ip4:192.0.2.1//64", "ip4:192.0.2.1-all", "ip4:2001:db8::1", "ip4:::ffff:192.0.2.1", "ip6:192.0.2.1", "ip6::1",
	"ip6:2001:db8::/129", "ip6:fe80::1%eth0", "a:", "a:mail", "a:mail.", "a:192.0.2.1", "a:2001:db8::1", "a/33", "a//129", "a/", "a/024",
	"a/24/64", "mx:x.example:25", "mx:x.example-", "include", "include:", "include/x.example", "include:x.example/24", "include:x..example",
	"include:.example", "exists", "ptr:", "ptr/24", "exists:%i.example", "exists:%{x}.example", "exists:%{c}.example", "exists:%{i.example",
	"redirect:x.example", "redirect=", "-redirect=x.example", "redirect=x..example", "redirect=x.example redirect=x.example", "exp=",
	"exp=x.example exp=x.example", "=x", "1x=y", "x=50%", "a:\u212Aa.example", "-all mx:",
}

func TestMistakes(t *testing.T) {
	for _, text := range mistakes {
		if r := parse(t, "mx "+text); len(r.Mistakes) != 1 {
			t.Errorf("Parse(%q) has the mistakes %q, want one", text, r.Mistakes)
		}
	}
}

func TestRedirectComesLast(t *testing.T) {
	terms := parse(t, "redirect=x.example ip6:2001:db8::/32").Terms
	if len(terms) != 2 || terms[0].Net != netip.MustParsePrefix("2001:db8::/32") || terms[1].Kind != Redirect {
		t.Errorf("got %+v, want the network and then the redirect", terms)
	}
}

func TestWhichTextsAreRecords(t *testing.T) {
	for text, want := range map[string]bool{"": false, "v=spf10 mx": false, "v=DMARC1; p=none": false, "v=spf1": true, "V=SPF1 mx": true} {
		if _, got := Parse(wire.AppendText(nil, text)); got != want {
			t.Errorf("Parse(%q): ok = %t, want %t", text, got, want)
		}
	}
}

// The terms that Parse returns must be a valid record that means the same.
func FuzzParse(f *testing.F) {
	f.Add("ip4:192.0.2.0/24 a:x.example/24//64 exists:%{ir}.%{d} x=y redirect=_spf.example.")
	for _, text := range mistakes {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r := parse(t, text)
		var words []string
		for _, term := range r.Terms {
			words = append(words, term.Text)
			if term.Target != nil && !new(wire.Name).Set(term.Target) {
				t.Errorf("%s has the invalid target %q", term.Text, term.Target)
			}
		}
		if again := parse(t, strings.Join(words, " ")); !reflect.DeepEqual(again, Record{Terms: r.Terms}) {
			t.Errorf("%q has the terms %+v, which are read as %+v", text, r.Terms, again)
		}
	})
}
