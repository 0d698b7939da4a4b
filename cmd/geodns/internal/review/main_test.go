package review

import (
	"testing"

	"geodns/cmd/geodns/internal/clitest"
	"geodns/cmd/geodns/internal/drill"
	"geodns/cmd/geodns/internal/geo"
	"geodns/cmd/geodns/internal/inspect"
)

var geodns = clitest.NewProgram(
	NewCheck, NewDiff, NewTest,
	drill.NewDrill, geo.NewGeo, geo.NewMap, inspect.NewExplain, inspect.NewLog,
)

func TestMain(m *testing.M) { clitest.RunTests(m) }
