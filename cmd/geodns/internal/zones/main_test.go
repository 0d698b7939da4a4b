package zones

import (
	"testing"

	"geodns/cmd/geodns/internal/clitest"
)

func TestMain(m *testing.M) { clitest.RunTests(m) }
