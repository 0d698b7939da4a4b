package humanize

import (
	"testing"
	"time"
)

func TestAge(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-time.Second: "0s", 1500 * time.Millisecond: "1s", 61 * time.Second: "1m1s", 3700 * time.Second: "1h1m", 50 * time.Hour: "2d2h",
	} {
		if got := Age(d); got != want {
			t.Errorf("%v is %s, want %s", d, got, want)
		}
	}
}

func TestList(t *testing.T) {
	for most, want := range map[int]string{1: "a and 2 more", 2: "a, b and 1 more", 3: "a, b, c"} {
		if got := List([]string{"a", "b", "c"}, most); got != want {
			t.Errorf("%d: %s, want %s", most, got, want)
		}
	}
}

func TestText(t *testing.T) {
	if got, want := Text("a\x1b[31m\xffb\u0085ü"), "a?[31m?b?ü"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestDistance(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		want int
	}{{"lon", "lon", 0}, {"lon", "lom", 1}, {"", "abc", 3}, {"abc", "", 3}, {"kitten", "sitting", 3}, {"nyc", "ny", 1}, {"NYC", "ncy", 1}, {"zürich", "zurich", 1}} {
		if got := Distance(tt.a, tt.b); got != tt.want {
			t.Errorf("%s and %s are %d apart, want %d", tt.a, tt.b, got, tt.want)
		}
	}
}

func TestCountAndClip(t *testing.T) {
	for _, test := range [][2]string{
		{Count(1, "query"), "1 query"},
		{Count(2, "query"), "2 queries"},
		{Count(0, "key"), "0 keys"},
		{Count(3, "day"), "3 days"},
		{Clip("größe", 5, ".."), "grö.."},
		{Clip("größe", 7, ".."), "größe"},
	} {
		if test[0] != test[1] {
			t.Errorf("got %q, want %q", test[0], test[1])
		}
	}
}
