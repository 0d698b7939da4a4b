package traffic

import (
	"testing"

	"geodns/cmd/geodns/internal/clitest"
)

var geodns = clitest.NewProgram(NewDrain, NewUndrain, NewFailback)

func TestMain(m *testing.M) { clitest.RunTests(m) }
