package inspect

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/control"
)

func TestHistoryOfManyDomainsFitsAScreen(t *testing.T) {
	at := time.Date(2026, 11, 20, 2, 10, 0, 0, time.UTC)
	story := control.Story{
		Since: at.AddDate(0, 0, -7), Until: at.Add(time.Hour),
		Episodes: []control.Episode{{Start: at, Headline: "London was drained for 5m0s (\x1b[2J).", Detail: "Users went to New York."}},
		Sites:    []control.Availability{{IDs: []string{"lon"}, Title: "London", Shares: control.Shares{Up: 9999999, Down: 1, Unknown: 90}}},
	}
	for i := range 300 {
		story.Names = append(story.Names, control.Availability{IDs: []string{fmt.Sprint("broken", i)}, Shares: control.Shares{Down: int64(300 - i)}})
	}
	story.Names = append(story.Names, control.Availability{IDs: []string{"a", "b", "c"}, Shares: control.Shares{Up: 60}})
	print := func(x historyCommand) string {
		var out strings.Builder
		w := term.NewPrinter(&out)
		printEpisodes(w, &story)
		x.printAvailability(w, &story)
		return out.String()
	}
	got := print(historyCommand{})
	for _, want := range []string{
		"Fri 20 Nov 02:10:00 London was drained for 5m0s (?[2J). Users went to New York.",
		"London (lon) 99.999 % 115d17h 1s - 1m30s", "broken0 0.000 % - 5m0s -", "a, b, c 100 % 1m0s - -", "290 more",
	} {
		if !strings.Contains(strings.Join(strings.Fields(got), " "), want) || strings.Count(got, "\n") > 24 {
			t.Errorf("the output is\n%s\nwant at most 24 lines, with %q", got, want)
		}
	}
	if all := print(historyCommand{all: true}); !strings.Contains(all, "\nbroken299 ") || !strings.Contains(all, "\nc ") {
		t.Errorf("with --all, the output is\n%s\nwant a row for each name", all)
	}
}
