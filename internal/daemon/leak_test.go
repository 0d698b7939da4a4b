package daemon

import (
	"os"
	"runtime/debug"
	"testing"

	"go.uber.org/goleak"

	"geodns/tests/harness"
)

// TestMain collects garbage less often, because the tests start hundreds of servers and keep none.
func TestMain(m *testing.M) {
	if code, done := harness.Confine(); done {
		os.Exit(code)
	}
	debug.SetGCPercent(400)
	goleak.VerifyTestMain(m)
}
