package monitor

import (
	"net/http"
	"time"

	"geodns/internal/health/probe"
)

// throttledFor is how long a node may reply only with 429. A rate limit on our probes lets one through sooner than
// that, so a node that does not is probably turning its visitors away too.
const throttledFor = 2 * time.Minute

// excuseThrottling turns a 429 into a success, unless the target was failing before. The names of a node share its
// rate limit, so they share the time too.
func (t *target) excuseThrottling(r *probe.Result, now time.Time) {
	ro := t.turn.rota
	if ro == nil {
		return
	}
	if r.OK || r.Status != http.StatusTooManyRequests {
		ro.throttledSince = time.Time{}
		return
	}
	if ro.throttledSince.IsZero() {
		ro.throttledSince = now
	}
	wasFailing := t.judged.Fails > 0 || t.fallback != nil // nor does a 429 prove that an edit works
	if !wasFailing && now.Sub(ro.throttledSince) < throttledFor {
		r.OK = true
		r.Reason += ", which counts as a rate limit on the probes"
	}
}
