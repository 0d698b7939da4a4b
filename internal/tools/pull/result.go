//go:build linux

package pull

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// Result is the output of geodns pull -o json.
type Result struct {
	Changed  bool   `json:"changed"` // whether this pull has checked out a commit
	Commit   string `json:"commit"`
	Reloaded bool   `json:"reloaded"`
	Running  bool   `json:"running"` // whether a server is running
	// Broken lists the first zone files that the server refuses now, as in the status.
	Broken    []control.Zone `json:"broken"`
	BrokenAll int            `json:"broken-all"`
	Notes     []string       `json:"notes"` // the lines of the text output

	role *control.Role // nil without a fleet
	// shrinking lists the zones whose files a new primary holds for shrink-limit. The status does not count those as broken.
	shrinking []string
	// awaitsPrimary is true if zone changes are not served because the primary is lost.
	awaitsPrimary bool
}

// Result describes a successful Run. It asks the server, because an earlier pull may have brought the refused file.
func (j *Job) Result(ctx context.Context) (Result, error) {
	r := Result{Changed: j.changed, Commit: j.resolve(ctx, "HEAD"), Reloaded: j.reloaded, Broken: []control.Zone{}}
	cfg, err := j.settings()
	if err != nil {
		return r, err
	}
	status, err := j.connect(cfg.Control).Status(ctx, false)
	if errors.As(err, new(control.StoppedError)) {
		return r, nil
	} else if err != nil {
		return r, fmt.Errorf("commit %.8s is checked out, but the server's status is unknown: %w", r.Commit, err)
	}
	r.Running = true
	r.role = status.Role
	r.awaitsPrimary = j.unserved.lost
	r.Broken = append(r.Broken, status.Broken...)
	r.BrokenAll = status.BrokenAll
	for _, p := range status.Problems {
		if p.Code == problem.HeldFileShrinks {
			r.shrinking = append(r.shrinking, p.Zone)
		}
	}
	return r, nil
}

// Caveat says why Refusal cannot know about the zones. It is "" on a server that loads the zone files.
func (r Result) Caveat() string {
	switch {
	case r.role == nil || r.role.Primary == r.role.Self:
		return ""
	case r.awaitsPrimary: // Refusal knows that much
		return ""
	case r.role.Primary == "":
		return "only the primary judges the zones, and the fleet has none yet"
	}
	return "only the primary, " + r.role.Primary + ", judges the zones; run geodns pull --strict there"
}

// Refusal returns an error if no server is running, or if a zone file is refused or waits for a lost primary.
func (r Result) Refusal() error {
	refused := lists.Map(r.Broken, func(z control.Zone) string { return cmp.Or(z.File, z.Name) })
	refused = append(refused, r.shrinking...)
	switch {
	case !r.Running:
		return fmt.Errorf("commit %.8s is checked out, but no server is running that could accept it; start the server", r.Commit)
	case r.awaitsPrimary:
		return fmt.Errorf("commit %.8s is checked out, but there is no primary that could accept it; see geodns status", r.Commit)
	case r.BrokenAll > 0 || len(r.shrinking) > 0:
		return fmt.Errorf("commit %.8s is checked out, but the server refuses the change or removal of %s; see geodns status",
			r.Commit, humanize.List(refused, 3))
	}
	return nil
}
