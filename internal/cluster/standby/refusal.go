package standby

import (
	"time"

	"geodns/internal/change/gitdir"
	"geodns/internal/control"
)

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
