package overview

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
	"geodns/internal/status/notification"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness/suite"
)

// workplace is the primary ns1 with its real cache tracker, incidents and notifications. The test sets what the other services report.
type workplace struct {
	t        *testing.T
	messages string // the file to which the receiver adds each subject

	mu    sync.Mutex
	in    *Input
	state siteState
	last  []control.Incident // nil after a change
}

type siteState struct {
	down      string // a prefix of the failed addresses
	drained   string // a site
	servers   string // as for roleOf
	stopped   []control.FleetStop
	problems  []problem.Problem
	copy      control.TransferStatus // of a zone from an outside primary
	downSince time.Time
	drainFrom time.Time
}

func newWorkplace(t *testing.T) *workplace {
	w := &workplace{t: t, messages: filepath.Join(t.TempDir(), "messages"), in: scene{}.input(t), state: siteState{servers: "KKK"}}
	w.after(0, func(*siteState) {})
	receiver := config.Receiver{Name: "pager", Command: []string{"/bin/sh", "-c", `echo "$GEODNS_SUBJECT" >>"$0"`, w.messages}}
	cfg := &config.Config{Notifications: config.Notifications{Wait: config.Default().Notifications.Wait, Receivers: []config.Receiver{receiver}}}
	sender := notification.New(notification.Uses{
		Log: slog.New(slog.DiscardHandler), Name: "ns1", Config: func() *config.Config { return cfg }, Incidents: w.incidents,
	})
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { sender.Run(ctx) })
	t.Cleanup(running.Wait)
	t.Cleanup(stop)
	return w
}

func (w *workplace) incidents(bool) []control.Incident {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.last == nil || time.Since(w.in.Now) >= 30*time.Second { // a day of surveys takes seconds
		w.in.Now = time.Now()
		w.last = Incidents(w.in)
	}
	return slices.Clone(w.last)
}

// after lets time pass, and then changes the state.
func (w *workplace) after(pause time.Duration, change func(*siteState)) {
	time.Sleep(pause)
	w.mu.Lock()
	defer w.mu.Unlock()
	s, in := &w.state, w.in
	change(s)
	w.last = nil

	in.Status, in.Peers = &control.Status{Problems: s.problems}, control.Peers{}
	member("ns1", s.servers)(in)
	in.Status.Fleet.Stopped = s.stopped
	in.Copies = func() []*control.TransferStatus { return []*control.TransferStatus{&s.copy} }
	in.Target = func(uint32) control.Target {
		return control.Target{Verdict: "down", Since: s.downSince, Reason: "connection refused"}
	}

	served := *in.Snapshot.Zones.Get([]byte("\x07example\x00"))
	live := *served.Steering
	served.Steering, live.Drained = &live, nil
	if i := slices.IndexFunc(live.Sites, func(x steer.Site) bool { return x.Name == s.drained }); i >= 0 {
		live.Drained = []uint64{1 << live.SiteUnit(i)}
		in.Status.Nodes.Drains = []control.Drain{{Name: s.drained, Active: true, From: s.drainFrom, Until: s.drainFrom.Add(time.Hour)}}
	}
	states := slices.Repeat([]health.State{health.Up}, len(live.Targets))
	for i, target := range live.Targets {
		if s.down != "" && strings.HasPrefix(target.Name(), s.down) {
			states[i] = health.Down
		}
	}
	next := *in.Snapshot
	next.Verdicts = healthtest.Verdicts(states, nil)
	next.Zones = next.Zones.With(snapshot.Change{Put: []*snapshot.Served{&served}})
	in.Snapshot = &next
	in.Meter.CacheTracker.Serve(in.Snapshot)
	in.Meter.CacheTracker.Update()
}

func stopNodes(prefix string) func(*siteState) {
	return func(s *siteState) { s.down, s.downSince = prefix, time.Now() }
}

func drainSite(label string) func(*siteState) {
	return func(s *siteState) { s.drained, s.drainFrom = label, time.Now() }
}

func hear(servers string) func(*siteState) {
	return func(s *siteState) { s.servers, s.stopped = servers, nil }
}

// shutDown stops ns3 cleanly.
func shutDown(s *siteState) {
	s.servers = "KKk"
	s.stopped = []control.FleetStop{{Name: "ns3", At: time.Now(), QuietUntil: time.Now().Add(10 * time.Minute)}}
}

func failPull(s *siteState) {
	s.problems = []problem.Problem{{Code: problem.PullFailed, Text: "cannot fetch", Since: time.Now()}}
}

// failRefresh fails the hourly refresh of a zone.
func failRefresh(expire time.Duration) func(*siteState) {
	return func(s *siteState) {
		confirmed := time.Now().Add(-time.Hour)
		s.problems = []problem.Problem{{Code: problem.RefreshFailed, Text: "1 zone not refreshed"}}
		s.copy = control.TransferStatus{
			Zone: "partner.example.", Error: "timed out", FailingSince: time.Now(), Confirmed: confirmed, Expires: confirmed.Add(expire),
		}
	}
}

func clearProblems(s *siteState) { s.problems, s.copy = nil, control.TransferStatus{} }

// expect compares the messages since the last call with parts of their subjects.
func (w *workplace) expect(when string, want ...string) {
	w.t.Helper()
	synctest.Wait()
	text, _ := os.ReadFile(w.messages) // it exists only after a message
	_ = os.Remove(w.messages)
	if got := slices.Collect(strings.Lines(string(text))); !slices.EqualFunc(got, want, strings.Contains) {
		w.t.Errorf("%s, the receiver got %q, want %q", when, got, want)
	}
}

func TestOrdinaryDayIsQuiet(t *testing.T) {
	suite.Slow(t)
	const week = 7 * 24 * time.Hour
	work := []struct {
		name string
		do   func(w *workplace)
	}{
		{"a failed fetch", func(w *workplace) {
			w.after(0, failPull)
			w.after(time.Minute, clearProblems)
		}},
		{"a restart of each node", func(w *workplace) {
			for _, node := range []string{"10.0.1.1", "10.0.1.2", "10.0.2.1", "10.0.2.2"} {
				w.after(time.Minute, stopNodes(node))
				w.after(20*time.Second, stopNodes(""))
			}
		}},
		{"a restart of a name server", func(w *workplace) {
			w.after(0, hear("KKk"))
			w.after(20*time.Second, hear("KKK"))
		}},
		{"a reboot of a name server", func(w *workplace) {
			w.after(0, shutDown)
			w.after(8*time.Minute, hear("KKK"))
		}},
		{"a reboot of an outside primary", func(w *workplace) {
			w.after(0, failRefresh(week))
			w.after(10*time.Minute, clearProblems)
		}},
		{"switching off a drained site, nodes first", func(w *workplace) {
			w.after(0, drainSite("nyc"))
			w.after(6*time.Minute, stopNodes("10.0.2."))
			w.after(5*time.Minute, hear("KkK"))
			w.after(20*time.Minute, hear("KKK"))
			w.after(5*time.Minute, stopNodes(""))
			w.after(5*time.Minute, drainSite(""))
		}},
		{"switching off a drained site, name server first", func(w *workplace) {
			w.after(0, drainSite("nyc"))
			w.after(6*time.Minute, hear("KkK"))
			w.after(5*time.Minute, stopNodes("10.0.2."))
			w.after(20*time.Minute, stopNodes(""))
			w.after(5*time.Minute, hear("KKK"))
			w.after(5*time.Minute, drainSite(""))
		}},
	}
	synctest.Test(t, func(t *testing.T) {
		w := newWorkplace(t)
		for hour := range 24 {
			end, job := time.Now().Add(time.Hour), work[hour%len(work)]
			job.do(w)
			time.Sleep(time.Until(end))
			w.expect("after " + job.name)
		}
	})
}

// The same faults are reported if they last.
func TestLastingFaultsAreNotified(t *testing.T) {
	suite.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorkplace(t)
		for _, c := range []struct {
			fault  func(*siteState)
			within time.Duration
			want   string
		}{
			{failPull, 7 * time.Minute, "WARNING (geodns on ns1): geodns pull is failing"},
			{failRefresh(7 * 24 * time.Hour), 32 * time.Minute, "WARNING (geodns on ns1): ns1 cannot refresh partner.example."},
			{failRefresh(130 * time.Minute), 7 * time.Minute, "CRITICAL (geodns on ns1): ns1 cannot refresh partner.example."},
		} {
			w.after(2*time.Hour, c.fault)
			w.after(c.within, clearProblems)
			time.Sleep(time.Minute)
			w.expect("after "+c.within.String(), c.want, "ENDED")
		}
		w.after(0, shutDown)
		w.after(12*time.Minute, hear("KKK"))
		time.Sleep(time.Minute)
		w.expect("after a reboot that did not end in time", "ns3 is silent", "ENDED")
		w.after(0, drainSite("nyc"))
		w.after(10*time.Minute, hear("KkK"))
		w.after(time.Minute, drainSite(""))
		time.Sleep(2 * time.Minute)
		w.expect("after a drain ended without its name server", "ns2 is silent")
	})
}
