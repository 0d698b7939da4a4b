package notification

import (
	"slices"
	"time"

	"geodns/internal/base/lasting"
	"geodns/internal/config"
	"geodns/internal/control"
)

// This file stops the heartbeat while a page cannot be delivered, so that the monitoring service wakes somebody instead.

// pagePatience is how long after notifications.wait the members may try to deliver a page.
const pagePatience = 3 * time.Minute

// backlog holds the critical messages that one receiver has yet to get, by the incident's ID.
type backlog map[string]pendingPage

type pendingPage struct {
	follows int64 // record.At of the last message that has arrived
	since   time.Time
}

// update returns the backlog after a decision. It includes the others' messages, because one member's heartbeat is
// enough to keep the service quiet.
func (b backlog) update(t *tracker, v view) backlog {
	next := backlog{}
	note := func(id string, c claim) {
		var last record
		if e := t.entries[id]; e != nil {
			last = e.Last
		}
		if !c.Willing || c.Level != control.LevelCritical || c.Last.compare(last) < 0 {
			return
		}
		page, known := b[id]
		if !known || page.follows != last.At {
			page = pendingPage{last.At, v.now}
		}
		next[id] = page
	}
	for id, e := range t.entries {
		note(id, e.claim)
	}
	for id, claims := range v.peers {
		for _, c := range claims {
			note(id, c)
		}
	}
	return next
}

// hasStuckPage reports whether a critical message is overdue at every pager. Without pagers, all receivers count.
func hasStuckPage(c config.Notifications, backlogs map[string]backlog, now time.Time) bool {
	pagers := slices.DeleteFunc(slices.Clone(c.Receivers), func(to config.Receiver) bool { return lowestOf(to) != critical })
	if len(pagers) == 0 {
		pagers = c.Receivers
	}
	overdue := map[string]int{}
	for _, to := range pagers {
		for id, page := range backlogs[to.Name] {
			if now.Sub(page.since) >= c.Wait+pagePatience {
				overdue[id]++
			}
			if overdue[id] == len(pagers) {
				return true
			}
		}
	}
	return false
}

// longestSave is far longer than a busy disk takes to write the sender's file.
const longestSave = time.Minute

// isDiskHung reports what only a missing heartbeat can tell, because a hung disk causes no error.
func (s *Sender) isDiskHung() bool {
	if since := s.atDiskSince.Load(); since != nil && time.Since(*since) > longestSave {
		return true
	}
	return s.Stalled != nil && s.Stalled()
}

// The reasons for withholding the heartbeat.
const (
	hungDisk  lasting.Kind = "hung disk"
	stuckPage lasting.Kind = "stuck page"
)

// mayBeat reports whether to send a heartbeat, and logs when that changes.
func (s *Sender) mayBeat(c config.Notifications) bool {
	reason := s.findObstacle(c)
	switch change := s.withheld.Update(reason); {
	case change == lasting.Ended:
		s.Log.Info("sending the heartbeat again", "event", "heartbeat-resumed")
	case change == lasting.Began && reason == hungDisk:
		s.Log.Warn("sending no heartbeat, because the status cannot be read, or a file cannot be written", "event", "heartbeat-withheld",
			"remedy", "check whether a disk hangs")
	case change == lasting.Began:
		s.Log.Warn("sending no heartbeat, because a critical message cannot be delivered", "event", "heartbeat-withheld")
	}
	return reason == lasting.None
}

// findObstacle returns the reason for withholding the heartbeat, if there is one.
func (s *Sender) findObstacle(c config.Notifications) lasting.Kind {
	if s.isDiskHung() {
		return hungDisk
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if hasStuckPage(c, s.backlogs, time.Now()) {
		return stuckPage
	}
	return lasting.None
}
