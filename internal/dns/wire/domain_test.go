package wire

import "testing"

func TestDomain(t *testing.T) {
	for _, c := range []struct {
		name, parent Domain
		text         string
	}{
		{"\x03www\x07example\x00", "\x07example\x00", "www.example."},
		{"\x03a.\xff\x00", "\x00", `a\.\255.`},
		{"\x00", "", "."},
		{"", "", "."},
	} {
		if got := c.name.String(); got != c.text {
			t.Errorf("the text of %q is %q, want %q", string(c.name), got, c.text)
		}
		if got := c.name.Parent(); got != c.parent {
			t.Errorf("the parent of %q is %q, want %q", string(c.name), string(got), string(c.parent))
		}
	}
	if a, b := Domain("\x01z\x01a\x00"), Domain("\x01b\x00"); a.Compare(b) >= 0 {
		t.Errorf("%s does not sort before %s", a, b)
	}
}
