package drill

import (
	"testing"

	"geodns/cmd/geodns/internal/clitest"
	"geodns/cmd/geodns/internal/geo"
	"geodns/cmd/geodns/internal/review"
)

var geodns = clitest.NewProgram(NewDrill, review.NewDiff, geo.NewGeo)

func TestMain(m *testing.M) { clitest.RunTests(m) }
