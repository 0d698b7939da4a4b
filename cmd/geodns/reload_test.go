package main

import (
	"strings"
	"testing"
)

// Regression: a reload that had accepted a refused catalog said "nothing changed".
func TestForcedReloadDoesNotDenyChanges(t *testing.T) {
	s := startSite(t, unwatched)
	const want = "no zones read, in "
	if code, out, _ := s.geodns("reload", "--force"); code != 0 || !strings.HasPrefix(out, want) {
		t.Errorf("got code %d and %q, want code 0 and a line that begins with %q", code, out, want)
	}
}
