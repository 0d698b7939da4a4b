package catalog

import (
	"fmt"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/tests/harness/suite"
)

// Next must accept the same versions and find the same members as Members.
func TestNextMatchesMembers(t *testing.T) {
	const apex = "\x01a\x00"
	r := suite.Rand(t, 1)
	for range 100 {
		z, _, _ := Make(nil, wire.Domain(apex), 1, nil)
		c, _ := Members(z)
		var last []wire.RR
		for range 12 {
			var changes zone.Changeset
			if r.IntN(5) == 0 {
				changes.Del = last
			}
			for range 1 + r.IntN(2) {
				owner := fmt.Append(nil, []string{"", "", "", coo}[r.IntN(4)], "\x01", r.IntN(10), zones, apex)
				changes.Add = append(changes.Add, wire.RR{Owner: owner, Type: wire.TypePTR, Data: []byte{1, "abcdefghBCDE"[r.IntN(12)], 0}})
			}
			next, err := c.zone.Apply(&changes)
			if err != nil {
				continue
			}
			got, _ := c.Next(next)
			want, _ := Members(next)
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("after %v: got %v, want %v", changes, got, want)
			}
			if got != nil {
				c, last = got, changes.Add
			}
		}
	}
}
