package refresh

import (
	"cmp"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/fetch"
)

const (
	// jitter is the fraction by which a refresh may be early, so that zones do not stay in
	// lockstep.
	jitter = 0.1
	// spread is the average interval between the first queries for zones added together.
	spread = 10 * time.Millisecond
	// notifyGap is the minimum interval between rounds triggered by NOTIFY.
	notifyGap = 100 * time.Millisecond
	// claimGap is the minimum interval between NOTIFYs that revive a primary that does not respond.
	claimGap = 30 * time.Second
	// firstRetry is the initial retry delay while a version is missing, since the primary does not
	// repeat an acknowledged NOTIFY. It doubles up to the retry interval, or maxRetry without a copy.
	firstRetry = 2 * time.Second
	maxRetry   = 10 * time.Minute
	// unsureRetries is the number of rounds after which entry.unsure ends.
	unsureRetries = 12
	// deadThreshold is the number of zones in a row whose queries must go unanswered before a primary is
	// marked dead.
	deadThreshold = 3
	// firstBackOff is the initial backoff for a dead primary. It doubles up to maxBackOff, which
	// is short so that a site catches up within seconds after a partition. Frequent retries are
	// cheap, because only one query is in flight at a time.
	firstBackOff = time.Second
	maxBackOff   = 2 * time.Second
	// pulse is the poll interval for monitored primaries. pulseWait is the timeout, long enough to
	// fall back to TCP. pulseRetry is the delay after a failure.
	pulse      = 2 * time.Second
	pulseWait  = 4 * time.Second
	pulseRetry = time.Second
	// LostAfter is the time without a usable response after which a primary is considered lost.
	LostAfter = pulse + pulseWait
	// askEvery is how often CheckPrimaries checks for a result.
	askEvery = 10 * time.Millisecond
	// maxInstalling limits the zones that are being installed without holding a transfer slot.
	maxInstalling = 128
	// busy is how long to postpone expiring a zone while a new version is being installed.
	busy = 100 * time.Millisecond
)

// times holds the clamped SOA timers.
type times struct{ refresh, retry, expire time.Duration }

func timesOf(z *zone.Zone) times {
	soa, _ := wire.ParseSOA(z.SOA().Data)
	t := times{
		refresh: bounded(seconds(soa.Refresh)),
		retry:   bounded(seconds(soa.Retry)),
		expire:  seconds(soa.Expire),
	}
	// Correct an SOA that would let the copy expire before it can be refreshed.
	t.expire = max(t.expire, t.refresh+t.retry)
	return t
}

// bounded clamps a refresh or retry interval.
func bounded(d time.Duration) time.Duration { return min(max(d, time.Second), 7*24*time.Hour) }

func seconds(n uint32) time.Duration { return time.Duration(n) * time.Second }

// jittered returns d reduced by a random jitter. r.mu is held.
func (r *Refresher) jittered(d time.Duration) time.Duration {
	return d - time.Duration(r.o.Random.Float64()*jitter*float64(d))
}

// doubled returns the exponential backoff first * 2^n, capped at limit.
func doubled(first, limit time.Duration, n int) time.Duration {
	for ; n > 0 && first < limit; n-- {
		first *= 2
	}
	return min(first, limit)
}

// expiry returns the expiry time of a copy that was just supplied or confirmed. The primary's own
// copy may be old, so its remaining lifetime overrides the SOA value (RFC 7314 4). On a
// confirmation, that override never shortens the existing lifetime.
func expiry(now, before time.Time, t *times, seen *fetch.SOAResult, confirmed bool) time.Time {
	at := now.Add(t.expire)
	if seen == nil || !seen.HasExpire {
		return at
	}
	if rest := now.Add(seconds(seen.Expire)); rest.Before(at) {
		at = rest
		if confirmed && before.After(at) {
			at = before
		}
	}
	return at
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// refreshDelay returns the delay after a successful round. A copy obtained from another secondary may
// expire before the refresh interval ends (RFC 7314).
func (r *Refresher) refreshDelay(e *entry, now time.Time) time.Duration {
	rest := e.expires.Sub(now)
	return min(r.jittered(e.times.refresh), bounded(max(rest-e.times.retry, rest/2)))
}

// retryDelay returns the delay after a round that did not settle the zone. A round that tried no
// primary needs no early retry, because the zone awaits them all.
func (r *Refresher) retryDelay(e *entry, tried bool) time.Duration {
	delay := e.times.retry
	if !e.state.Held {
		delay = min(cmp.Or(delay, maxRetry), maxRetry)
	}
	if tried && (!e.state.Held || e.mayBeBehind() || e.uncompared) {
		delay = doubled(firstRetry, delay, e.retries)
	}
	return r.jittered(bounded(delay))
}
