package main

import (
	"os"
	"testing"

	"geodns/cmd/geodns/internal/clitest"
	"geodns/tests/harness"
)

var geodns = clitest.Program(run)

func TestMain(m *testing.M) {
	if code, done := harness.Confine(); done {
		os.Exit(code)
	}
	clitest.RunTests(m)
}
