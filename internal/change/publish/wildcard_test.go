package publish

import (
	"regexp"
	"strings"
	"testing"
)

// A wildcard that leads back to an ALIAS makes no loop of a target that updates add and delete.
func TestAliasTargetBehindWildcard(t *testing.T) {
	const origin = "shop.example."
	address := regexp.MustCompile(`192\S+`)
	for _, wildcard := range []string{"* CNAME www", "* ALIAS www", "* ALIAS eu"} {
		file := "a ALIAS www\nwww ALIAS eu\nwww ALIAS us\nz ALIAS www\nown A 192.0.2.1\nwww ALIAS own\n" + wildcard + "\n"
		for _, file := range []string{file, "0 ALIAS eu\n" + file} { // each enters the circle elsewhere
			s := newServer(t)
			s.load(origin, file)
			for _, step := range [][2]string{{"eu A 192.0.2.9\n", "192.0.2.1 192.0.2.9"}, {"", "192.0.2.1"}} {
				if err := s.editTo(origin, file+step[0]); err != nil {
					t.Fatalf("with %s, the update to %q failed: %v", wildcard, step[0], err)
				}
				for _, owner := range []string{"a", "www", "z"} {
					if got := address.FindAllString(s.recordsAt(origin, owner), -1); strings.Join(got, " ") != step[1] {
						t.Errorf("with %s and %q, %s has %v, want %s", wildcard, step[0], owner, got, step[1])
					}
				}
			}
		}
	}
}
