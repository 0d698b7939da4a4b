// Package pages types the commands of README.md and of the manual into a shell, and compares their output with the page.
// It also checks the links, and the references that make generate writes.
package pages

import (
	"os"
	"testing"

	"geodns/tests/harness"
)

// target is the server under test: TestMain builds it once.
var target harness.Target

func TestMain(m *testing.M) { os.Exit(harness.Main(m, &target)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
