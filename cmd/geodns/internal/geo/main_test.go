package geo

import (
	"testing"

	"geodns/cmd/geodns/internal/clitest"
	"geodns/cmd/geodns/internal/inspect"
	"geodns/cmd/geodns/internal/review"
)

var geodns = clitest.NewProgram(NewGeo, NewMap, review.NewCheck, review.NewTest, inspect.NewExplain)

func TestMain(m *testing.M) { clitest.RunTests(m) }
