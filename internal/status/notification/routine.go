package notification

import (
	"context"
	"time"

	"geodns/internal/config"
)

// This file has the requests that every server repeats without taking turns: heartbeats, and renewals of the alerts
// that Alertmanager would forget. So neither depends on any one server.

// routinePause returns the time between two such requests.
func routinePause(wait time.Duration) time.Duration { return min(2*wait, time.Minute) }

// heartbeatOf returns the heartbeat as a list of up to one receiver, with a name that no other can have.
func heartbeatOf(c config.Notifications) []config.Receiver {
	if c.Heartbeat.File == "" {
		return nil
	}
	return []config.Receiver{{Name: heartbeatName, URL: c.Heartbeat.URL}}
}

const heartbeatName = "the heartbeat URL"

// nextRenewals returns the renewals to send now. If there are any, the tracker is busy until Sender.renew returns.
func (t *tracker) nextRenewals(v view) (list []message) {
	if t.renewed.IsZero() { // saved records may be outdated, so a server first listens to the others
		t.renewed = v.now
	}
	if t.mustWait(v, min(v.wait, routinePause(v.wait))) {
		return nil
	}
	isTime := v.now.Sub(t.renewed) >= routinePause(v.wait)
	incidents := t.dropHearsay(v.incidents)
	for id, e := range t.entries {
		// The last renewal may have overtaken another server's message, and brought its alert back.
		if e.renewal.Open && (!e.Last.Open || severityOf(e.Last.Level) != severityOf(e.renewal.Level)) {
			list = append(list, ended(t.self, id, e.renewal, incidents))
			e.renewal = record{}
		}
		if isTime && e.isOpenFor(v) && !isChanging(v.peers[id]) && !e.mayBeOutdated(v.peers[id], v) {
			list = append(list, recall(t.self, id, eventStarted, e.Last, incidents))
			e.renewal = e.Last
			t.renewed = v.now
		}
	}
	t.busy = list != nil
	return list
}

// mayBeOutdated reports whether a renewal could page for an incident that is long over. A server that returns after
// days brings back open records whose end the others have forgotten, and a witness then offers to end them again.
func (e *entry) mayBeOutdated(peers map[string]claim, v view) bool {
	if e.seenNow || e.witness || e.renewal.Open {
		return false
	}
	ending := e.Willing
	for _, c := range peers {
		ending = ending || c.Willing
	}
	return ending || v.now.Sub(e.adopted) < routinePause(v.wait)
}

// isChanging reports whether another server is making its first attempt at a message.
func isChanging(peers map[string]claim) bool {
	for _, c := range peers {
		if c.Sending && c.Tries == 0 {
			return true
		}
	}
	return false
}

func (s *Sender) renew(ctx context.Context, to config.Receiver, list []message) {
	for _, m := range list {
		m.routine = true
		if s.attempt(ctx, to, m) != nil {
			break
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trackers[to.Name].busy = false
}
