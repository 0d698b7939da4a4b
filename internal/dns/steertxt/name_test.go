package steertxt

import (
	"fmt"
	"strings"
	"testing"
)

func TestReadName(t *testing.T) {
	long := strings.Repeat("a", 63)
	for _, c := range []struct{ text, want, wrong string }{
		{"www", "www.cluster.example.", ""},
		{"WWW.Example.", "www.example.", ""},
		{"@", "cluster.example.", ""},
		{".", ".", ""},
		{"*.a", "*.a.cluster.example.", ""},
		{`a\.b`, `a\.b.cluster.example.`, ""},
		{`\065\000.`, `a\000.`, ""},
		{long + ".", long + ".", ""},
		{"", "", "the name is empty"},
		{"..", "", "a label is empty"},
		{"a..b", "", "a label is empty"},
		{".a", "", "a label is empty"},
		{"a b", "", "spaces and non-ASCII characters are not allowed"},
		{"ä", "", "spaces and non-ASCII characters are not allowed"},
		{`a\`, "", `a \ must be followed by a character or three digits`},
		{`a\25`, "", `a \ must be followed by a character or three digits`},
		{`a\256`, "", `a \ must be followed by a character or three digits`},
		{long + "a", "", "a label exceeds 63 bytes"},
		{strings.Repeat(long+".", 4), "", "the name exceeds 255 bytes"},
		{long + "." + long + "." + long + "." + long[:50], "", "the name exceeds 255 bytes"},
		{strings.Repeat("a.", 5000), "", "the name exceeds 255 bytes"},
	} {
		n, wrong := readName(c.text, apex)
		if wrong != c.wrong || wrong == "" && n.String() != c.want {
			t.Errorf("%q: %q, %q, want %q, %q", c.text, n, wrong, c.want, c.wrong)
		}
	}
	if n, wrong := readName("www", nil); n != "\x03www\x00" || wrong != "" {
		t.Errorf("readName(www) without an apex = %q, %q; want www.", n, wrong)
	}
}

// The missing-dot warning applies only to names with the same top-level label as the apex.
func TestWarnDot(t *testing.T) {
	for _, c := range []struct {
		apex, name string
		warns      bool
	}{
		{string(apex), "www", false},
		{string(apex), "www.shop", false},
		{string(apex), "www.other.example", true},
		{string(apex), "www.other.example.", false},
		{string(apex), "example", false},
		{"\x07example\x00", "a.example", false},
		{"\x00", "a.example", false},
	} {
		_, problems := ParseSteer([]byte("v=steer2; cname=lon:"+c.name+"; check=none"), Origin{Apex: []byte(c.apex)})
		if len(problems) > 0 != c.warns || Failed(problems) {
			t.Errorf("name %s in zone %q gives %s, want no error, and a warning: %t", c.name, c.apex, show(problems), c.warns)
		}
	}
}

func TestWords(t *testing.T) {
	got := fmt.Sprint(PolicyAll, PolicyNearest, PolicyFailover, PickRotate, PickWeighted, PickSticky,
		EmptyAll, EmptyNone, EmptyHold, EmptyAddress, EmptyHost, Policy(9))
	if want := "all nearest failover rotate weighted sticky all none hold address host 9"; got != want {
		t.Errorf("words are %s, want %s", got, want)
	}
}

func TestNearest(t *testing.T) {
	words := []string{"net", "at", "country", "continent"}
	for _, c := range []struct{ key, want string }{
		{"nett", "net"},
		{"ent", "net"},
		{"a", ""},
		{"COUNTY", "country"},
		{"contry", "country"},
		{"continents", "continent"},
		{"colour", ""},
		{strings.Repeat("net", 20), ""},
	} {
		if got := Nearest(c.key, words); got != c.want {
			t.Errorf("nearest(%q) = %q, want %q", c.key, got, c.want)
		}
	}
}

func TestUmlautGetsItsSpelling(t *testing.T) {
	const want = `write it as "www.xn--bcher-kva.example."`
	_, got := ParseCheck([]byte("v=check2; type=http; host=www.bücher.example."), Origin{})
	if len(got) != 1 || got[0].Remedy != want {
		t.Errorf("got the problems %+v, want one with the remedy %s", got, want)
	}
}
