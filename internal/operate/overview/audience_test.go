package overview

import (
	"cmp"
	"testing"

	"geodns/internal/base/problem"
)

// A misspelt kind would silence a problem.
func TestProblemsNameKnownKinds(t *testing.T) {
	for _, row := range problem.Table() {
		name := cmp.Or(row.Audience.Raises, row.Audience.LeftTo)
		if _, isKnown := kinds()[name]; name != "" && !isKnown {
			t.Errorf("the row of %s names the incident %q, want a kind from kinds.go", row.Code, name)
		}
	}
}
