package monitor

import (
	"time"

	"geodns/internal/health"
)

// A server that has lost its uplink finds the nodes of all other sites dead. When the uplink is back, the vote corrects
// that, unless it is tied, as on an IPv6 address that only two sites can probe. Those nodes never failed, so the server
// must not make them wait for rise= or damping.
//
// With two sites, neither can tell which of them was cut off, and a site that returns must still prove itself. So this
// applies only to a server that heard no other site, and then hears two.

// firstContactWait is how long a new process may hear no other site before it counts as cut off. An ordinary restart must
// keep its verdicts, but a machine can also boot before its uplink works.
const firstContactWait = 10 * time.Second

// contact counts the questions on which other sites vote, to tell when this server is back in the fleet.
type contact struct {
	withOne, withTwo int // questions with the votes of at least so many other sites
	expectedBy       time.Time
	cutOff           bool // no other site was heard, and two have not been heard since
}

// count adds a tally to the counts if change is 1, and removes it if change is -1.
func (c *contact) count(tally health.Tally, change int) {
	if tally.Sites.Total() >= 1 {
		c.withOne += change
	}
	if tally.Sites.Total() >= 2 {
		c.withTwo += change
	}
}

// noteSilence is called before the counts change.
func (c *contact) noteSilence(now time.Time) {
	if c.withOne == 0 && now.After(c.expectedBy) {
		c.cutOff = true
	}
}

// regained is called after the counts have changed. It reports whether this server is back.
func (c *contact) regained() bool {
	back := c.cutOff && c.withTwo > 0
	if back {
		c.cutOff = false
	}
	return back
}

// doubtVerdicts probes the targets again that this server holds dead without a witness. Writers have their own vote.
func (m *Monitor) doubtVerdicts(now time.Time) {
	for t := range m.targets.all {
		if t.poll.id != 0 && t.probed() && t.judged.Dead() && !t.rule.Writer {
			t.poll.doubtedAt = now
			m.schedules.probeSoon(t)
			m.recorder.record(t, now)
		}
	}
}

// refuted reports whether a verdict is in doubt, and all peers that vote find the target up.
func (t *target) refuted(tally health.Tally) bool {
	return !t.poll.doubtedAt.IsZero() && tally.Servers.Up > 0 && tally.Servers.Down == 0
}

// settleDoubt is called before a result is judged. It reports whether the result proves the doubted verdict wrong.
func (t *target) settleDoubt(ok bool, began time.Time) (wrong bool) {
	wrong = ok && t.refuted(t.poll.tally)
	if ok || !began.Before(t.poll.doubtedAt) { // an earlier probe may have been sent while the uplink was down
		t.poll.doubtedAt = time.Time{}
	}
	return wrong
}
