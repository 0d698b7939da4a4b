package standby

import (
	"slices"
	"time"

	"geodns/internal/change/gitdir"
	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/control"
)

// NextPullMaySucceed reports whether the cause of this server's failing pull is gone: the primary has moved past the
// commit that it refused, or its network has returned.
func (t *Tracker) NextPullMaySucceed() bool { return t.failureOutdated.Load() }

// refusal is what this server knows about its last failed pull. After the revert of a bad commit, that failure needs no
// repair, because the next pull ends it.
type refusal struct {
	ended time.Time
	// commit is the new commit that the pull refused. It is "" if the cause seems to be on this server.
	commit string
}

// outdated reports whether the primary has moved past the refused commit, and this server's next pull is still to come.
// It must see each of the primary's reports while the pull fails.
func (r *refusal) outdated(zones string, own gitdir.State, primary control.Standby) bool {
	if own.Failure == "" || own.Overdue {
		return false
	}
	primaryAdvanced := primary.Commit != "" && primary.Commit != own.Commit && primary.PullFailure == ""
	if ended, fetched := gitdir.LastPull(zones); !ended.Equal(r.ended) {
		*r = refusal{ended: ended}
		// A server that fails while the primary is ahead is stuck, and further pushes must not hide that.
		if fetched != own.Commit && !primaryAdvanced {
			r.commit = fetched
		}
	}
	if r.commit == primary.Commit { // the primary has accepted it
		r.commit = ""
	}
	return r.commit != "" && primaryAdvanced && time.Since(r.ended) < pulledWithin
}

// uplink is what this server knows about its network during a series of failed pulls.
type uplink struct {
	since    time.Time // of the series
	isCause  bool      // the series began while this server was cut off, and has not outlasted that
	lastDown time.Time
}

// hasReturned reports whether the outage that made the pulls fail is over, and the next pull is still to come.
func (u *uplink) hasReturned(own gitdir.State, cutOff bool) bool {
	if !own.Since.Equal(u.since) {
		// A server that has just started hears nobody either, but its failure is older.
		*u = uplink{since: own.Since, isCause: cutOff && time.Since(own.Since) < pulledWithin}
	}
	if cutOff {
		u.lastDown = time.Now()
		return false
	}
	u.isCause = u.isCause && time.Since(u.lastDown) <= pulledWithin
	return u.isCause
}

func (t *Tracker) inMinority() bool {
	silent := func(h fleet.Heard[control.Standby]) bool { return time.Since(h.At) > role.HeardFor }
	others := slices.DeleteFunc(topicReport.Heard(t.o.Fleet), silent)
	return 2*(len(others)+1) <= len(t.o.Settings.Config().Fleet.Servers)
}
