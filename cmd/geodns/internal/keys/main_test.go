package keys

import (
	"testing"

	"geodns/cmd/geodns/internal/clitest"
)

var geodns = clitest.NewProgram(NewFleet, NewTSIG)

func TestMain(m *testing.M) { clitest.RunTests(m) }
