package harness

import (
	"strings"
	"testing"
)

// OnlyRelease returns binary if it has that version, and otherwise "". It is for tests that need a fault of one release.
func OnlyRelease(t testing.TB, binary, version string) string {
	t.Helper()
	if binary == "" || !strings.HasPrefix(MustRun(t, binary, "version"), "geodns "+version+"\n") {
		return ""
	}
	return binary
}
