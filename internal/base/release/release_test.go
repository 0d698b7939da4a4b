package release

import "testing"

func TestIsTooOld(t *testing.T) {
	for _, c := range []struct {
		other, own string
		want       bool
	}{
		{"1.7.0", "2.0.0", true},
		{"1.8.0", "2.1.0", true},
		{"1.8.9", Oldest, true},
		{"1.7.0+312.g54e00409", "2.0.0", true},
		{"0.0.0+1083.g8eb8e6c6", "2.0.0", true},
		{"1.7.0", "nightly", true},
		{Oldest, "2.0.0", false},
		{Oldest + "+0.dirty", "2.0.0~rc.1", false},
		{"1.10.0", "2.0.0", true},
		{"10.0.0", "2.0.0", false},
		{"3.0.0", "2.0.0", false},
		{"nightly", "2.0.0", false},
		{"", "2.0.0", false},
		// A process must be able to hand over to itself, whatever its number.
		{"0.1.0", "0.1.0", false},
		{"0.1.0", "0.1.1", false},
	} {
		if got := IsTooOld(c.other, c.own); got != c.want {
			t.Errorf("IsTooOld(%q, %q) = %t, want %t", c.other, c.own, got, c.want)
		}
	}
}
