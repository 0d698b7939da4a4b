package zonestore

import (
	"flag"
	"os"
	"testing"

	"go.uber.org/goleak"
)

// child is the environment variable that runs the test binary as a child process (see
// crash_test.go).
const child = "GEODNS_TEST_STORE_CHILD"

func TestMain(m *testing.M) {
	if role := os.Getenv(child); role != "" {
		os.Exit(runChild(role, os.Args[1:]))
	}
	// Each sequence of a model has about 30 operations on a real file. An explicit count takes precedence.
	if os.Getenv("RAPID_CHECKS") == "" {
		if err := flag.Set("rapid.checks", "30"); err != nil {
			panic(err)
		}
	}
	goleak.VerifyTestMain(m)
}
