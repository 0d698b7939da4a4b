package process

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/config"
)

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(line []byte) (int, error) { return f(line) }

func TestFullQueueKeepsOldestLinesAndCountsTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got, want strings.Builder
		moves := make(chan struct{})
		q := NewLogQueue(writerFunc(func(line []byte) (int, error) {
			<-moves
			return got.Write(line)
		}))
		q.maxBytes = 1000
		NewLogger(q, true, config.Log{Level: slog.LevelError, Format: config.FormatText}, new(slog.LevelVar))
		for i := range 150 {
			fmt.Fprintf(q, "line %4d\n", i)
			synctest.Wait()
			if i <= 100 { // one is being written, and a hundred fit
				fmt.Fprintf(&want, "line %4d\n", i)
			}
		}
		close(moves)
		q.Flush()
		report, inOrder := strings.CutPrefix(got.String(), want.String())
		if !inOrder || strings.Count(report, "\n") != 1 || !strings.Contains(report, "event=log-lines-lost lines=49 ") {
			t.Errorf("the log is\n%s\nwant the lines 0 to 100, and one report of 49 lost lines", &got)
		}
		if q.Lost() != 49 {
			t.Errorf("Lost() = %d, want 49", q.Lost())
		}
	})
}

func TestCutLineDoesNotSpoilTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got strings.Builder
		room := 3
		q := NewLogQueue(writerFunc(func(line []byte) (int, error) {
			n, _ := got.Write(line[:min(room, len(line))])
			room -= n
			if n < len(line) {
				return n, syscall.ENOSPC
			}
			return n, nil
		}))
		fmt.Fprintln(q, "first")
		fmt.Fprintln(q, "second")
		q.Flush()
		room = 100
		fmt.Fprintln(q, "third")
		fmt.Fprintln(q, "fourth")
		q.Flush()
		if want := "fir\nthird\nfourth\n"; got.String() != want || q.Lost() != 2 {
			t.Errorf("got the log %q and %d lost lines, want %q and 2", &got, q.Lost(), want)
		}
	})
}

func TestFlushWaitsOnlyForALogThatMoves(t *testing.T) {
	const lines = 10
	for _, tt := range []struct{ perLine, want time.Duration }{
		{0, 0},
		{300 * time.Millisecond, 3 * time.Second},
		{900 * time.Millisecond, 5 * time.Second},
		{time.Hour, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := NewLogQueue(writerFunc(func(line []byte) (int, error) {
				time.Sleep(tt.perLine)
				return io.Discard.Write(line)
			}))
			for range lines {
				fmt.Fprintln(q, "line")
			}
			began := time.Now()
			q.Flush()
			if got := time.Since(began); got != tt.want {
				t.Errorf("with %v for each line, Flush took %v, want %v", tt.perLine, got, tt.want)
			}
			synctest.Sleep(lines * tt.perLine) // lets the writer end
		})
	}
}
