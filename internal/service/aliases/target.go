package aliases

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
)

const (
	// A target is looked up when its TTL ends, within these bounds.
	minInterval = 10 * time.Second
	maxInterval = 300 * time.Second
	// Grace is how long the addresses of a target that has none left stay in use. A stranger may get them next.
	Grace = time.Hour
	// doubtAAAA is how long A look-ups must fail before an NXDOMAIN for AAAA counts.
	doubtAAAA = 5 * time.Minute
	// churnInterval is the least time between the versions for a target that keeps changing.
	churnInterval = 5 * time.Minute
	// A target keeps changing while its unrest, which each answer raises or lowers by one, is at least
	// churning. So one change, and its correction, are published at once.
	churning  = 3
	maxUnrest = 6
)

// target is the state of one outside host. It does no I/O and reads no clock.
type target struct {
	host wire.Domain
	next due.Item

	again     bool      // the look-up in flight is out of date
	asked     bool      // a look-up has finished
	confirmed time.Time // when the resolver last answered for both families
	failing   time.Time // since when it has not, or zero
	err       error
	// absent says why the last answer had no usable address, and dropped why one of its addresses was not used.
	absent, dropped string
	// seen is the last answer, which is held back while it differs from the published one.
	seen      alias.Answer
	unrest    int
	published time.Time
	held      bool
	ttl       ttlEstimate
}

// lookup is the outcome of asking for both families, IPv4 first.
type lookup struct {
	replies [2]Reply
	errs    [2]error
}

func (l *lookup) hasAddresses() bool { return l.replies[0].Addrs != nil || l.replies[1].Addrs != nil }

// rules holds what a target needs to know of the server.
type rules struct {
	// refusal returns why an address must not be published, or "".
	refusal func(netip.Addr) string
	// failsCheck reports whether any of the published addresses fails a health check.
	failsCheck func() bool
}

// take returns the answer that replaces cur after a look-up, and the time until the next one.
func (t *target) take(l *lookup, cur alias.Answer, now time.Time, r rules) (next alias.Answer, wait time.Duration) {
	if l.isComplete() && l.hasAddresses() {
		t.ttl.observe(l.ttl(), cur.Pending)
	}
	cur.TTL = t.ttl.TTLRange // it is not held back with the addresses
	usable := cur
	usable.Addrs = slices.DeleteFunc(slices.Clone(cur.Addrs), func(a netip.Addr) bool { return r.refusal(a) != "" })
	next = t.read(l, usable, now, r)
	next.TTL = cur.TTL
	expired := !next.Gone.IsZero() && now.Sub(next.Gone) >= Grace
	if expired {
		next.Addrs, next.Pending = nil, false
	}
	if !t.asked {
		t.seen = next
	}
	switch {
	case t.err != nil && !l.hasAddresses(): // it does not show whether the target has settled
	case next.Gone.IsZero() != t.seen.Gone.IsZero(), next.Gone.IsZero() && !slices.Equal(next.Addrs, t.seen.Addrs):
		t.unrest = min(t.unrest+1, maxUnrest)
	default:
		t.unrest = max(t.unrest-1, 0)
	}
	t.asked, t.seen = true, next
	urgent := expired || len(cur.Addrs) == 0 || len(usable.Addrs) < len(cur.Addrs)
	restless := t.unrest >= churning && now.Sub(t.published) < churnInterval
	canWait := !urgent && restless
	t.held = !next.Equal(cur) && canWait && !r.failsCheck()
	if t.held {
		next = cur
	} else if !next.Equal(cur) {
		t.published = now
	}
	wait = l.interval()
	if left := next.Gone.Add(Grace).Sub(now); left > 0 {
		wait = min(wait, left)
	}
	return next, wait
}

// read returns the answer that a look-up gives. A family that failed keeps its addresses from cur.
func (t *target) read(l *lookup, cur alias.Answer, now time.Time, r rules) alias.Answer {
	if t.err = cmp.Or(l.errs[0], l.errs[1]); t.err == nil {
		t.confirmed, t.failing = now, time.Time{}
	} else if t.failing.IsZero() {
		t.failing = now
	}
	var fresh, kept []netip.Addr
	t.dropped = ""
	for f, reply := range l.replies {
		for _, a := range slices.SortedFunc(slices.Values(reply.Addrs), netip.Addr.Compare) {
			if why := r.refusal(a); why != "" {
				t.dropped = cmp.Or(t.dropped, why)
			} else if len(fresh) < (f+1)*maxKept && !slices.Contains(fresh, a) {
				fresh = append(fresh, a)
			}
		}
	}
	for _, a := range cur.Addrs {
		familyFailed := (a.Is4() && l.errs[0] != nil) || (a.Is6() && l.errs[1] != nil)
		if familyFailed {
			kept = append(kept, a)
		}
	}
	switch {
	case fresh != nil:
		t.absent = ""
		return alias.Answer{Addrs: slices.SortedFunc(slices.Values(append(fresh, kept...)), netip.Addr.Compare)}
	case t.err != nil && !t.refutes(l, now) && (kept != nil || len(cur.Addrs) == 0):
		return cur
	case l.replies[0].NXDomain || l.replies[1].NXDomain:
		t.absent = "does not exist (NXDOMAIN)"
	case t.dropped != "":
		t.absent = "has no address that may be published"
	default:
		t.absent = "has no A or AAAA records"
	}
	if cur.Gone.IsZero() {
		cur.Gone = now.Truncate(time.Second)
	}
	return cur
}

// refutes reports whether one family's NXDOMAIN holds for the other, whose look-up failed. Some name servers
// give NXDOMAIN to every AAAA query (RFC 4074), so that counts only if the failure lasts.
func (t *target) refutes(l *lookup, now time.Time) bool {
	return l.replies[0].NXDomain || (l.replies[1].NXDomain && now.Sub(t.failing) >= doubtAAAA)
}

// maxKept bounds the addresses of a family in memory. It is above alias.MaxAddresses, so that the cut is reported.
const maxKept = 2 * alias.MaxAddresses

// interval returns the time until the next look-up.
func (l *lookup) interval() time.Duration {
	if !l.isComplete() {
		return minInterval
	}
	return min(max(l.ttl(), minInterval), maxInterval)
}

func (l *lookup) isComplete() bool { return l.errs[0] == nil && l.errs[1] == nil }

// ttl returns how long a complete outcome holds. The negative TTL counts only if there is no address at all.
func (l *lookup) ttl() time.Duration {
	ttl, some := maxTTL*time.Second, l.hasAddresses()
	for _, reply := range l.replies {
		if reply.Addrs != nil || !some {
			ttl = min(ttl, reply.TTL)
		}
	}
	return ttl
}
