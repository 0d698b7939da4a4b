package admin

import (
	"fmt"
	"testing"

	"geodns/internal/base/humanize"
	"geodns/internal/steer/conditions"
)

func TestCompanionsAreLimited(t *testing.T) {
	list := make([]conditions.LeftBehind, 1000)
	for i := range list {
		list[i].Owner = fmt.Sprintf("box%d.example.", i)
		list[i].TargetStep = "nyc"
	}
	if got := len(leftBehindWarnings(list)); got != humanize.MaxListed+1 {
		t.Errorf("got %d lines, want %d names and a count of the rest", got, humanize.MaxListed)
	}
}
