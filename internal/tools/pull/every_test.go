//go:build linux

package pull

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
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

func TestLoopRemovesTheFilesOfAKilledPull(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	// The checks may run as the server's user, who must be able to enter the directory.
	const script = `mkdir "$TMPDIR/copy" && stat -c %a "$TMPDIR"; kill -9 $$`
	got := Loop{Command: []string{"sh", "-c", script}}.pull(t.Context())
	if left, _ := os.ReadDir(temp); len(left) > 0 || got.notes != "755\n" {
		t.Errorf("the pull prints %+v and leaves %v, want the mode 755 and no files", got, left)
	}
}

func TestLoopRemovesOnlyAbandonedFiles(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	for _, dir := range []string{"geodns-1/copy", "geodns-pull-tmp-dead/copy", "geodns-pull-tmp-live/copy", "geodns-pull-tmp-new"} {
		if err := os.MkdirAll(filepath.Join(temp, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	live, err := os.Open(filepath.Join(temp, "geodns-pull-tmp-live"))
	if err != nil {
		t.Fatal(err)
	}
	defer live.Close()
	if err := syscall.Flock(int(live.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	Loop{Command: []string{"true"}}.pull(t.Context())
	got, _ := fs.Glob(os.DirFS(temp), "*")
	if want := []string{"geodns-1", "geodns-pull-tmp-live", "geodns-pull-tmp-new"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The pull itself reports a missing directory, so that geodns status shows the failure.
func TestLoopPullsWithoutATemporaryDirectory(t *testing.T) {
	t.Setenv("TMPDIR", "/nonexistent")
	got := Loop{Command: []string{"printenv", "TMPDIR"}}.pull(t.Context())
	if want := (outcome{notes: "/nonexistent\n"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
