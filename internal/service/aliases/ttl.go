package aliases

import (
	"time"

	"geodns/internal/dns/alias"
)

const (
	// maxTTL is the last of ttlSteps.
	maxTTL = 3600
	// firstPatience is how many look-ups in a row must show a lower TTL before it counts. At maxInterval they
	// take longer than maxTTL, so they include the start of a countdown.
	firstPatience = 24
	maxPatience   = 64 * firstPatience
)

// ttlSteps lists the TTLs that a host can give to its aliases. The first is minInterval: a shorter TTL would bring clients no newer address.
var ttlSteps = [...]uint32{10, 20, 30, 60, 300, maxTTL}

// ttlEstimate finds a host's TTL from the times that are left in a resolver's cache. A high one proves the TTL at once,
// but a low one may only be the end of a countdown.
type ttlEstimate struct {
	alias.TTLRange
	// doubts counts the look-ups since the last one that made High plausible, and longest is their highest TTL.
	doubts  int
	longest uint32
	// patience doubles with each fall, so that an erratic resolver cannot raise serials again and again.
	patience int
}

// rangeOf returns the highest step that a TTL reaches, and the highest of which it is more than half.
func rangeOf(ttl uint32) alias.TTLRange {
	r := alias.TTLRange{Low: ttlSteps[0], High: ttlSteps[0]}
	for _, step := range ttlSteps {
		if ttl >= step {
			r.Low = step
		}
		if ttl > step/2 {
			r.High = step
		}
	}
	return r
}

// observe adds a look-up. isNew is false if the zones already have addresses of the host, whose TTL may come from
// earlier look-ups that showed more.
func (e *ttlEstimate) observe(left time.Duration, isNew bool) {
	ttl := uint32(left / time.Second)
	seen := rangeOf(ttl)
	if e.patience == 0 {
		e.patience = firstPatience
		if !isNew {
			e.High = maxTTL
		}
	}
	e.Low = max(e.Low, seen.Low)
	if seen.High >= e.High {
		e.High, e.doubts, e.longest = seen.High, 0, 0
		return
	}
	e.doubts++
	e.longest = max(e.longest, ttl)
	if e.doubts < e.patience {
		return
	}
	lower := rangeOf(e.longest)
	if lower.Low < e.Low {
		e.patience = min(2*e.patience, maxPatience)
	}
	e.TTLRange, e.doubts, e.longest = lower, 0, 0
}
