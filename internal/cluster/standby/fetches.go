package standby

import (
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/change/gitdir"
	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/control"
)

// fetchPatience is how long fetches may fail before that is reported. The timer retries twice in that time, or once
// after a fetch that takes its whole timeout.
const fetchPatience = 3 * time.Minute

// failedFetches is what this server knows about its current series of failed pulls. If none of them has reached the git
// server, the next pull may succeed without a repair.
type failedFetches struct {
	mu           sync.Mutex
	since, ended time.Time // of the first and the last failure
	// quietUntil is zero once a pull of the series has failed for another reason.
	quietUntil time.Time
}

// mayPass reports whether it is too early to report a failure. It must be called soon after each pull, because the next
// fetch erases the evidence.
func (f *failedFetches) mayPass(zones string, own gitdir.State, cutOff bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	if !own.Since.Equal(f.since) {
		f.since, f.ended = own.Since, time.Time{}
		f.quietUntil = due.First(own.Since, now).Add(fetchPatience) // the clock may have gone back
	}
	if ended, _ := gitdir.LastPull(zones); !ended.Equal(f.ended) {
		f.ended = ended
		if !gitdir.FetchUnfinished(zones) {
			f.quietUntil = time.Time{}
		}
	}
	early := now.Before(f.quietUntil)
	if early && cutOff {
		// The wait begins again when the network returns. Until then the failure is still reported, because the other
		// servers may be down instead.
		f.quietUntil = now.Add(fetchPatience)
		return now.Sub(f.since) < fetchPatience
	}
	return early
}

// fetchMayPass reports whether this server's pull fails only at its fetch, and the next runs may still succeed.
func (t *Tracker) fetchMayPass(own gitdir.State) bool {
	if own.Failure == "" || own.Overdue {
		return false
	}
	cfg := t.o.Settings.Config()
	silent := func(h fleet.Heard[control.Standby]) bool { return time.Since(h.At) > role.HeardFor }
	others := slices.DeleteFunc(topicReport.Heard(t.o.Fleet), silent)
	inMinority := 2*(len(others)+1) <= len(cfg.Fleet.Servers)
	return t.fetches.mayPass(cfg.Zones, own, inMinority)
}

// NextPullMaySucceed reports whether this server's failing pull needs no repair yet: its fetch has only just begun to
// fail, or it has refused a commit that the primary has since moved past.
func (t *Tracker) NextPullMaySucceed(own gitdir.State) bool {
	return t.fetchMayPass(own) || t.failureOutdated.Load()
}
