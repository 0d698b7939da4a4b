package converge

import (
	"errors"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/wire"
	"geodns/internal/transfer/fetch"
)

// repeatNotify returns the calls that notify a peer again, after a query that ended with err.
func (w *Watcher) repeatNotify(p *pair, err error, now time.Time) (news []func()) {
	if w.o.Notifier == nil {
		return nil
	}
	// A recovered peer has missed NOTIFYs, and its next refresh may be hours away.
	recovered := !p.returned.Equal(p.peer.back)
	p.returned = p.peer.back
	stale := err == nil && !p.behindSince.IsZero()
	lacksVersion := stale || awaitsFirstCopy(err)
	if (recovered && !p.behind().IsZero()) || (lacksVersion && p.needsReminder(now)) {
		p.reminded = now
		news = append(news, func() { w.o.Notifier.Resend(p.zone.apex, p.peer.addr) })
	}
	if stale {
		news = append(news, func() { w.o.Notifier.RetryUnanswered(p.zone.apex, p.peer.addr) })
	}
	return news
}

// awaitsFirstCopy reports whether a peer has the zone configured, but no copy. Other refusals would apply to a NOTIFY too.
func awaitsFirstCopy(err error) bool {
	e, ok := errors.AsType[*fetch.Error](err)
	return ok && e.Cause == fetch.Denied && e.Rcode == wire.RcodeServFail
}

// needsReminder reports whether a stale peer is due for another NOTIFY. BIND can acknowledge one, and drop it in a reload.
func (p *pair) needsReminder(now time.Time) bool {
	since := due.Later(p.behind(), p.peer.back)
	last := due.Later(since, p.reminded)
	return now.Sub(last) >= min(max(last.Sub(since)/2, firstReminder), maxReminder)
}
