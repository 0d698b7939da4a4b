package steer_test

import (
	"runtime/debug"
	"testing"
)

// TestMain collects garbage less often, because the tests compile thousands of small zones.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}
