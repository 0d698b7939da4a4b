// Package process tests make install and go install, and the server in its surroundings: capabilities, users, memory
// limits, the system's certificates and gVisor.
package process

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
