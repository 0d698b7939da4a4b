// Package commands types the commands for zones in git into a shell: init --git, join, pull and seal, and the review
// of a commit with diff and test. It follows the remedies that a stuck pull prints.
package commands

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
