//go:build linux

package pull

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"geodns/internal/base/child"
	"geodns/internal/base/due"
)

// The limits of Loop.Pause. A shorter pause would flood the git server, and a longer one is probably a wrong unit.
const (
	MinPause = time.Second
	MaxPause = 24 * time.Hour
)

// Loop is geodns pull --every.
type Loop struct {
	Pause time.Duration // from the end of one pull to the start of the next
	// Command runs one pull. Each pull needs its own process, because checks that have timed out end only with
	// their process. The loop also survives a pull that crashes. For lack of memory, however, Kubernetes kills every
	// process in the container.
	Command []string
	// Note prints a line of news, and Warn a line of a failure.
	Note, Warn func(text string)
}

// outcome is what one pull has printed.
type outcome struct {
	notes   string
	failure string // "" after a success
}

// Run pulls until ctx ends.
func (l Loop) Run(ctx context.Context) { l.repeat(ctx, l.pull) }

// repeat prints only what differs from the previous pull, so that a lasting failure does not fill the log.
func (l Loop) repeat(ctx context.Context, pull func(context.Context) outcome) {
	var last outcome
	for running := true; running; running = due.Sleep(ctx, l.Pause) {
		now := pull(ctx)
		if now.notes != last.notes {
			printLines(l.Note, now.notes)
		}
		switch {
		case ctx.Err() != nil:
			return // an interrupted pull has not failed
		case now.failure == last.failure:
		case now.failure == "":
			l.Note("the pull succeeds again")
		default:
			printLines(l.Warn, now.failure)
		}
		last = now
	}
}

func printLines(printLine func(string), text string) {
	for line := range strings.Lines(text) {
		printLine(strings.TrimSuffix(line, "\n"))
	}
}

// pull runs the command. When ctx ends, it lets git finish a checkout that has begun.
func (l Loop) pull(ctx context.Context) outcome {
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, l.Command[0], l.Command[1:]...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	removeAbandoned()
	// Without a scratch directory the pull still runs, so that it can record its failure for the status.
	if scratch, err := newScratch(); err == nil {
		defer removeScratch(scratch)
		cmd.Env = append(cmd.Environ(), "TMPDIR="+scratch.Name())
		cmd.ExtraFiles = []*os.File{scratch} // keeps the lock if only the loop is killed
	}
	err := child.Run(cmd)
	result := outcome{notes: stdout.String()}
	if err == nil {
		return result
	}
	result.failure = stderr.String()
	exit, ran := errors.AsType[*exec.ExitError](err)
	if explained := ran && exit.Exited() && result.failure != ""; !explained {
		result.failure += "geodns pull: the pull did not finish (" + err.Error() + "); retrying every " + l.Pause.String()
	}
	return result
}
