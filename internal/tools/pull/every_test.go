//go:build linux

package pull

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLoopPrintsOnlyChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outcomes := []outcome{
			{notes: "no server\n"},
			{notes: "no server\n"},
			{},
			{failure: "cannot fetch\n"},
			{failure: "cannot fetch\n"},
			{failure: "rejected:\nline 6\n"},
			{notes: "checked out a\n"},
			{},
			{notes: "checked out b\n", failure: "interrupted\n"},
		}
		var got []string
		start := time.Now()
		printer := func(stream string) func(string) {
			return func(text string) { got = append(got, fmt.Sprint(time.Since(start), " ", stream, " ", text)) }
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		Loop{Pause: time.Minute, Note: printer("out"), Warn: printer("err")}.repeat(ctx, func(context.Context) outcome {
			next := outcomes[0]
			if outcomes = outcomes[1:]; len(outcomes) == 0 {
				stop()
			}
			return next
		})
		want := []string{
			"0s out no server", "3m0s err cannot fetch", "5m0s err rejected:", "5m0s err line 6",
			"6m0s out checked out a", "6m0s out the pull succeeds again", "8m0s out checked out b",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestLoopReportsAPullThatDies(t *testing.T) {
	for want, command := range map[string][]string{
		"signal: killed": {"sh", "-c", "kill -9 $$"},
		"exit status 3":  {"sh", "-c", "exit 3"},
		"no such file":   {"/nonexistent"},
	} {
		if got := (Loop{Command: command}).pull(t.Context()); !strings.Contains(got.failure, want) {
			t.Errorf("%q: got the failure %q, want %q", command, got.failure, want)
		}
	}
}
