package monitor

import (
	"cmp"
	"net/http"
	"time"

	"geodns/internal/health/probe"
)

// throttledFor is how long a node may reply only with 429. A rate limit on our probes lets one through sooner than
// that, so a node that does not is probably turning its visitors away too.
const throttledFor = 2 * time.Minute

// excuseThrottling keeps a 429 from changing the verdict: it turns the result into a success, or reports that it must be
// ignored. The names of a node share its rate limit, which may always hit the same name, so they share the time too.
func (t *target) excuseThrottling(r *probe.Result, now time.Time) (ignored bool) {
	ro := t.turn.rota
	if ro == nil {
		return false
	}
	if r.OK || r.Status != http.StatusTooManyRequests {
		ro.throttledSince = time.Time{}
		return false
	}
	ro.throttledSince = cmp.Or(ro.throttledSince, now)
	switch {
	case now.Sub(ro.throttledSince) >= throttledFor:
	case t.judged.Fails == 0:
		r.OK = true
		r.Reason += ", which counts as a rate limit on the probes"
	case !t.judged.Dead(): // it neither confirms nor refutes the failure before it
		t.judged.Seen = now
		return true
	}
	return false
}
