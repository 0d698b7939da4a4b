package status

import (
	"testing"

	"geodns/cmd/geodns/internal/clitest"
)

var geodns = clitest.NewProgram(NewStatus)

func TestMain(m *testing.M) { clitest.RunTests(m) }
