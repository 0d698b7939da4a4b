package probe

import (
	"net/http"
	"time"
)

// The names on a node share its rate limit. If each in turn spent the admitted request on its redirect, no probe would
// reach a page for many seconds, and the node would seem to turn everybody away. So a task that is refused after a
// redirect gets its probe group's next probe. The tasks of CNAMEs, and of the previous check during a trial, have no probe group, so
// they resume only at their next regular turn.

const (
	// resumeAfter is when a limit of one request a second admits the next.
	resumeAfter = time.Second
	// reservedFor limits how long a slow page delays the other names.
	reservedFor = 3 * time.Second
	// limitedFor is how long after its last 429 a probe group counts as rate-limited.
	limitedFor = 5 * time.Second
)

// noteRefusal records a 429 for the task's probe group. Schedule.mu must be held.
func (t *Task) noteRefusal(r *Result) {
	if t.ProbeGroup != "" && r.Status == http.StatusTooManyRequests {
		t.paces[0].refusedAt = time.Now()
	}
}

// isLimited reports whether the task's probe group still gets 429s. Schedule.mu must be held.
func (t *Task) isLimited(now time.Time) bool {
	return t.ProbeGroup != "" && now.Sub(t.paces[0].refusedAt) < limitedFor
}

// reservation keeps a probe group's next probe for one task. Schedule.mu guards it.
type reservation struct {
	task        *Task
	from, until time.Time
	waiting     []*Task
}

// updateReservation begins, renews or ends a task's reservation after its probe. s.mu must be held.
func (s *Schedule) updateReservation(t *Task, now time.Time) {
	interrupted := t.interrupted.Swap(false)
	if t.ProbeGroup == "" {
		return
	}
	r := &t.paces[0].reservation
	if r.task != t && now.Before(r.until) {
		return
	}
	for _, other := range r.waiting {
		if other.next.Scheduled() && other.next.At.Equal(r.until) {
			s.queue.Set(&other.next, now)
			s.loop.Wake()
		}
	}
	*r = reservation{}
	if interrupted {
		*r = reservation{task: t, from: now.Add(resumeAfter), until: now.Add(reservedFor)}
		t.again = true
		t.passed = 1 // it continues its turn in the probe group
	}
}

// awaitReservation puts off a due task if its probe group's reservation requires that, and reports whether it does.
func (s *Schedule) awaitReservation(t *Task, now time.Time) bool {
	probeGroup := t.paces[0]
	if t.YieldsTo != "" {
		probeGroup = s.paces[paceKey{probeGroup: t.YieldsTo}]
	}
	if probeGroup == nil {
		return false
	}
	switch r := &probeGroup.reservation; {
	case r.task == t && now.Before(r.from):
		s.queue.Set(&t.next, r.from)
	case r.task != t && now.Before(r.until):
		s.queue.Set(&t.next, r.until)
		r.waiting = append(r.waiting, t)
	default:
		return false
	}
	return true
}
