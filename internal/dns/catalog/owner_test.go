package catalog

import (
	"slices"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
)

// listing builds a catalog with one zone. "a:u1" means that catalog a lists it under label u1, and
// "a:u1>b" also allows migration to catalog b.
func listing(t *testing.T, text string) *Catalog {
	t.Helper()
	name, member, ok := strings.Cut(text, ":")
	if !ok {
		t.Fatalf("the listing %q has no colon", text)
	}
	c := &Catalog{Apex: wire.Domain("\x01" + name + "\x00")}
	if id, coo, to := strings.Cut(member, ">"); id != "" {
		m := Member{Name: wire.Domain("\x04zone\x00"), ID: id}
		if to {
			m.Coo = wire.Domain("\x01" + coo + "\x00")
		}
		c.Members = []Member{m}
	}
	return c
}

// A zone stays with its catalog until that catalog hands it over or removes it. Its state survives
// a handover only if the label is unchanged (RFC 9432 4.4.1, 5.2, 5.4).
func TestOwn(t *testing.T) {
	tests := []struct {
		name  string
		steps []string // the listings, then the expected owner and any of "reset", "moved" and "clash"
	}{
		{"taken without a word", []string{"a: b:u1 = b", "a:u1 b:u1 = b clash", "a:u1 b: = a reset"}},
		{"two at once", []string{"a:u1 b:u1 = a clash", "a:u1 b:u1 = a clash"}},
		{"handed over", []string{"a:u1 b: = a", "a:u1>b b: = a", "a:u1>b b:u1 = b moved", "a: b:u1 = b"}},
		{"handed over under another label", []string{"a:u1>b b: = a", "a:u1>b b:u2 = b reset", "a: b:u2 = b"}},
		{"handed over and let go at once", []string{"a:u1>b b: = a", "a: b:u1 = b moved"}},
		{"handed to another", []string{"a:u1 b: = a", "a:u1>c b:u1 = a clash"}},
		{"another label", []string{"a:u1 b: = a", "a:u2 b: = a reset"}},
		{"gone and back", []string{"a:u1 b: = a", "a: b: = ", "a:u2 b: = a"}},
		{"no longer followed", []string{"a:u1 b:u1 = a clash", "b:u1 = b reset"}},
	}
	for _, test := range tests {
		var before map[wire.Domain]Owner
		for _, step := range test.steps {
			says, want, _ := strings.Cut(step, " = ")
			var catalogs []*Catalog
			for _, text := range strings.Fields(says) {
				catalogs = append(catalogs, listing(t, text))
			}
			o := AssignOwners(catalogs, before)
			before = o.Owners
			var got []string
			for _, owner := range o.Owners {
				got = append(got, string(owner.Catalog)[1:2])
			}
			for what, list := range map[string][]wire.Domain{"reset": o.Reset, "moved": o.Moved, "clash": o.Clashes} {
				if len(list) > 0 {
					got = append(got, what)
				}
			}
			if !slices.Equal(got, strings.Fields(want)) {
				t.Errorf("%s: %s: %q, want %q", test.name, says, got, want)
			}
		}
	}
}
