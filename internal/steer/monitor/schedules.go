package monitor

import (
	"net/netip"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
)

// schedules decides when targets are probed. The schedules have their own locks.
type schedules struct {
	network  *probe.Schedule
	commands *probe.Schedule // exec checks, with lower concurrency
}

func newSchedules(o Options) schedules {
	s := schedules{network: probe.NewSchedule(o.MaxInFlight), commands: probe.NewSchedule(probe.MaxRunning)}
	for _, schedule := range []*probe.Schedule{s.network, s.commands} {
		schedule.Primary = func(zone string) netip.AddrPort { return o.Primary(zone) }
		schedule.Reached = o.Reached
	}
	return s
}

// of returns the schedule that runs a check.
func (s schedules) of(c *steertxt.Check) *probe.Schedule {
	if c.Type == steertxt.CheckExec {
		return s.commands
	}
	return s.network
}

// probeSoon runs the check that decides a target's verdict at once. Monitor.mu must be held.
func (s schedules) probeSoon(t *target) {
	if f := t.fallback; f != nil && f.task != nil {
		s.of(&f.check).Soon(f.task)
	} else {
		s.of(&t.check).Soon(t.task)
	}
}

// confirm probes a target again at once, because it has failed without ever passing. Meanwhile the target is
// joining: it gets no clients, but no failover gives it up. Monitor.mu must be held.
func (s schedules) confirm(t *target, now time.Time) {
	t.joining = now.Add(t.rule.Lifetime() + joinGrace)
	s.probeSoon(t)
}

// connectionDropped schedules an immediate probe when a held connection drops. It runs on the goroutine
// that watches all connections, so it must not block.
func (s schedules) connectionDropped(t *target) {
	// Don't increase the probe rate for a server that closes every connection.
	now := time.Now().UnixNano()
	if now-t.lastDrop.Swap(now) < int64(t.check.Every) {
		return
	}
	t.retries.Store(int32(t.check.Fall))
	s.of(&t.check).Soon(t.task)
}

// retry repeats a failed probe at once while the target has retries left. A response cancels the
// remaining retries. Monitor.mu must be held.
func (s schedules) retry(t *target, responded bool) {
	left := t.retries.Load()
	if left <= 0 {
		return
	}
	if responded {
		t.retries.Store(0)
		return
	}
	t.retries.Store(left - 1)
	if left > 1 {
		s.probeSoon(t)
	}
}
