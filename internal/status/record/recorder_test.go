package record

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestIdleServerWritesOneLineADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(23*time.Hour + 50*time.Minute)
		r := &Recorder{Archive: NewArchive(""), Listener: &Listener{}, Log: slog.New(slog.DiscardHandler), Server: "ns1"}
		start := TimeOf(time.Now())
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { r.Run(ctx, Start{At: start}) })
		for range 80 {
			s := NewSight(TimeOf(time.Now()))
			s.Watched[Subject{Site, "lon"}] = Label{Title: "London"}
			s.Faults[Subject{Site, "lon"}] = Fault{}
			r.See(s)
			time.Sleep(time.Minute)
		}
		stop()
		running.Wait()
		lines := r.Archive.Read(start)
		if len(lines) != 3 || lines[0].Start == nil || !lines[1].Checkpoint || len(lines[1].Began) != 1 || !lines[2].Stop {
			t.Errorf("got the lines %+v, want the start, a checkpoint with the fault at midnight, and the stop", lines)
		}
	})
}
