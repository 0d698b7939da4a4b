// Package prometheus tests the alert rules with promtool, their links to the runbooks, and the queries of the dashboard.
package prometheus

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
