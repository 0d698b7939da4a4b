package resolver_test

import (
	"runtime/debug"
	"testing"
)

// TestMain collects garbage less often, because the oracles allocate much and keep little.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}
