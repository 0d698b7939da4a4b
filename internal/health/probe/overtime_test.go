package probe

import (
	"context"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestLateReplyFollowsTheTimeout(t *testing.T) {
	reported := make(chan struct{})
	slow := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-reported })
	at := serveHTTP(t, netip.MustParseAddr("127.0.0.1"), slow, newAuthority(t).config(t, time.Hour))
	to := sharedTarget(t, at, "type=https; host=www")
	late := make(chan struct{}, 1)
	s := NewSchedule(8)
	task := &Task{Every: time.Hour, Timeout: 100 * time.Millisecond, Late: func() { late <- struct{}{} }}
	task.Probe = func(ctx context.Context) Result { return Probe(ctx, to) }
	task.Report = func(r Result, _ time.Time) {
		if !r.Silent {
			t.Errorf("the probe gives %+v, want a timeout", r)
		}
		if strings.Contains(r.Reason, "while waiting for the response") {
			close(reported)
		} else { // the machine was too slow to get that far
			s.Soon(task)
		}
	}
	s.Add(task)
	go s.Run(t.Context())
	select {
	case <-late:
	case <-time.After(plenty):
		t.Error("no late reply was reported, want one")
	}
}

func TestOvertimeIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open, results atomic.Int32
		s := NewSchedule(1000)
		s.Add(&Task{
			Every: 200 * time.Millisecond, Timeout: 100 * time.Millisecond,
			Late:   func() { t.Error("a late reply was reported for a node that hangs, want none") },
			Report: func(Result, time.Time) { results.Add(1) },
			Probe: func(ctx context.Context) Result {
				open.Add(1)
				defer open.Add(-1)
				<-ctx.Done()
				timeout := Result{Silent: true}
				ctx, _ = Overtime(ctx, &timeout)
				<-ctx.Done()
				return timeout
			},
		})
		go s.Run(t.Context())
		synctest.Sleep(25 * time.Second)
		if n, got := open.Load(), results.Load(); n < maxOvertime || n > maxOvertime+1 || got < 125 || got > 139 {
			t.Errorf("%d requests are open after %d results, want %d besides the current one, and one result for each probe", n, got, maxOvertime)
		}
	})
}

// Regression: a name server that was short of CPU blamed its nodes for probes that it had never sent.
func TestUnsentProbeIsALocalFailure(t *testing.T) {
	at := serveHTTP(t, netip.MustParseAddr("127.0.0.1"), http.NotFoundHandler(), nil)
	to := sharedTarget(t, at, "type=http; host=www")
	results := make(chan Result, 1)
	s := NewSchedule(8)
	s.Add(&Task{
		Every: time.Hour, Timeout: 100 * time.Millisecond,
		Probe: func(ctx context.Context) Result {
			<-ctx.Done()
			return Probe(ctx, to)
		},
		Report: func(r Result, _ time.Time) { results <- r },
	})
	go s.Run(t.Context())
	if r := <-results; !r.Local || !r.Silent {
		t.Errorf("the probe gives %+v, want a local timeout", r)
	}
}
