package review

import (
	"slices"
	"testing"

	"geodns/internal/dns/steertxt"
)

func TestRedirectsOfRaisedCheck(t *testing.T) {
	parse := func(text string) versioned {
		c, problems := steertxt.ParseCheck([]byte(text), steertxt.Origin{Apex: []byte(apex)})
		if steertxt.Failed(problems) {
			t.Fatalf("parsing %s gives %v, want no errors", text, problems)
		}
		return versionedCheck(c)
	}
	for _, tt := range []struct {
		before, after string
		want          []string
	}{
		{"v=check1; type=http; status=301", "v=check2; type=http; status=301", []string{"still not followed because of status="}},
		{"v=check1; type=http; status=301", "v=check2; type=http", []string{"followed"}},
		{"v=check1; type=http; status=200,301", "v=check2; type=http; status=200,301", []string{"followed"}},
		{"v=check2; type=http; status=301", "v=check1; type=http; status=301", nil},
		{"v=check1; type=smtp", "v=check2; type=smtp", nil},
	} {
		var got []string
		for _, d := range compareVersions(parse(tt.before), parse(tt.after)) {
			if d.Setting == "redirects" {
				got = append(got, d.After)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("from %q to %q, redirects are %q, want %q", tt.before, tt.after, got, tt.want)
		}
	}
}
