package main

import (
	"testing"

	"geodns/cmd/geodns/internal/clitest"
)

var geodns = clitest.Program(run)

func TestMain(m *testing.M) { clitest.RunTests(m) }
