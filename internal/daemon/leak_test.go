package daemon

import (
	"runtime/debug"
	"testing"

	"go.uber.org/goleak"
)

// TestMain collects garbage less often, because the tests start hundreds of servers and keep none.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	goleak.VerifyTestMain(m)
}
