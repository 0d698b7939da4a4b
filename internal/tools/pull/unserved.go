//go:build linux

package pull

import (
	"context"
	"fmt"
	"slices"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// unserved describes zone files that wait for a primary which this secondary does not hear.
//
// It does not fail a pull, because the checkout is current. The server has its own incident for the primary,
// and a script must be able to pull and then promote.
type unserved struct {
	// text has no age or other changing detail, so that pull --every prints it once. It is "" if no file waits.
	text string
	// lost is false while the primary is restarting, has only just gone silent, or still reaches other members.
	lost bool
}

// noteUnserved reports such files at every pull, because the timer has usually fetched the commit before a person does.
func (j *Job) noteUnserved(ctx context.Context) {
	if r := j.status.Role; r == nil || r.Heard {
		return
	}
	if j.unserved = findUnserved(&j.status, j.resolve(ctx, "HEAD")); j.unserved.text != "" {
		j.Note(j.unserved.text)
	}
}

// findUnserved reads the status of a secondary that has been reloaded with a commit, and does not hear the primary.
func findUnserved(status *control.Status, commit string) unserved {
	r := status.Role
	filesDiffer := slices.ContainsFunc(r.Servers, func(s control.RoleServer) bool {
		return s.Name == r.Self && s.Checkout == control.MatchDiffers
	})
	if r.Term == 0 || !filesDiffer {
		return unserved{}
	}
	changes := fmt.Sprintf("the zone changes up to commit %.8s are not served", commit)
	i := slices.IndexFunc(status.Problems, func(p problem.Problem) bool { return p.Code == problem.PrimarySilent })
	if i < 0 {
		return unserved{text: changes + " here until this server hears the primary " + r.Primary + " again; see geodns status"}
	}
	return unserved{text: changes + ", because the primary " + r.Primary + " is lost; " + adviseOnLoss(r, &status.Problems[i]), lost: true}
}

// adviseOnLoss says how to get a primary. With etcd, the right command depends on what has prevented the takeover.
func adviseOnLoss(r *control.Role, silent *problem.Problem) string {
	switch {
	case r.Takeover == nil:
		return silent.Remedy
	case silent.Command == "":
		return silent.Remedy + ", and then run geodns pull on the new primary"
	}
	return "no server has taken over, and geodns status shows the cause and which geodns promote command to run"
}
