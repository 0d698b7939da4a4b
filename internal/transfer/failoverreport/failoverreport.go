// Package failoverreport carries failover decisions from secondaries to their primary. A secondary sends
// them when it regains contact, and a primary fetches them at startup.
//
// Invariant: a secondary and its primary converge quickly once they are in contact. Either the
// primary publishes the secondary's decision or the secondary abandons it.
//
// Sender.Run takes a decision that is ahead of the copy from conditions.SnapshotKeeper.Unreported, and
// sends it as an update. If the primary refuses, SnapshotKeeper.Yield abandons it. Otherwise SnapshotKeeper.Adopt
// keeps the higher one there, which is replicated like a drain. A starting primary fetches the
// decisions with Gather.
package failoverreport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
	"geodns/internal/transfer/fetch"
)

const (
	// retry is the interval between reports for a zone, and timeout is the time limit for each.
	retry   = 500 * time.Millisecond
	timeout = 2 * time.Second
	// publishTimeout is how long a primary has to publish a failover decision. It exceeds the time
	// needed to detect an unreachable primary, so a decision is not abandoned if the primary
	// recovers only briefly.
	publishTimeout = 10 * time.Second
	// parallel is the maximum number of concurrent requests per server.
	parallel = 8
	// maxCommands limits the number of commands suggested in a log line.
	maxCommands = 20
)

// Sender reports a secondary's failover decisions to its primaries.
type Sender struct {
	// Unreported returns, by apex, the local decisions that supersede those of a reachable primary.
	Unreported func() map[wire.Domain][]wire.RR
	Primaries  func(apex wire.Domain) []fetch.Primary
	// Update sends records to a primary; see fetch.Update.
	Update func(ctx context.Context, p fetch.Primary, apex wire.Domain, records []wire.RR) error
	// Abandon discards local failover decisions and returns the commands that would restore them.
	Abandon func(apex wire.Domain, records []wire.RR) []string
	Log     *slog.Logger
}

// Run reports decisions each time the changed channel is signalled, until ctx is done.
func (s *Sender) Run(ctx context.Context, changed <-chan struct{}) {
	var deadlines map[string]time.Time
	for {
		var again <-chan time.Time
		if deadlines = s.round(ctx, deadlines); len(deadlines) > 0 {
			again = time.After(retry)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-again:
		}
	}
}

// round sends one report per zone. It returns the deadlines of the pending reports, keeping any
// that are already set in previous.
func (s *Sender) round(ctx context.Context, previous map[string]time.Time) map[string]time.Time {
	deadlines, now := map[string]time.Time{}, time.Now()
	jobs := newPool()
	defer jobs.Wait()
	for apex, records := range s.Unreported() {
		id := fmt.Sprint(records)
		deadline := cmp.Or(previous[id], time.Now().Add(publishTimeout))
		deadlines[id] = deadline
		jobs.start(func() { s.report(ctx, apex, records, now.After(deadline)) })
	}
	return deadlines
}

// report sends a zone's decisions to all its primaries. It abandons the decisions if every primary
// refuses them or this was the last attempt.
func (s *Sender) report(ctx context.Context, apex wire.Domain, records []wire.RR, last bool) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	primaries := s.Primaries(apex)
	errs := make([]error, len(primaries))
	var all sync.WaitGroup
	for i, p := range primaries {
		all.Go(func() { errs[i] = s.Update(limited, p, apex, records) })
	}
	all.Wait()
	retryable := len(errs) == 0 || slices.ContainsFunc(errs, func(err error) bool { return !refused(err) })
	if ctx.Err() != nil || (retryable && !last) {
		return
	}
	err := cmp.Or(errors.Join(errs...), errors.New("the primary accepted the report but did not publish it"))
	if commands := s.Abandon(apex, records); len(commands) > 0 {
		s.Log.Error("primary did not adopt this server's failover decisions: this server now follows the primary, so traffic moves to "+
			"the primary's active choices wherever they differ", "event", "decisions-abandoned",
			"zone", apex.String(), "error", err,
			"remedy", "on the primary, check that transfer.decisions lists this server's key; to move the traffic back, run there: "+
				humanize.List(commands, maxCommands))
	}
}

// refused reports whether err is permanent, so that retrying would not help.
func refused(err error) bool {
	e, ok := errors.AsType[*fetch.Error](err)
	return ok && (e.Cause == fetch.Local || (e.Cause == fetch.Denied && e.Rcode != wire.RcodeServFail))
}

// pool runs a bounded number of jobs at once.
type pool struct {
	sync.WaitGroup
	slots chan struct{}
}

func newPool() *pool { return &pool{slots: make(chan struct{}, parallel)} }

func (p *pool) start(job func()) {
	p.slots <- struct{}{}
	p.Go(func() {
		defer func() { <-p.slots }()
		job()
	})
}
