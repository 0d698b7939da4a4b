//go:build linux

package pull

import (
	"context"
	"fmt"

	"geodns/internal/base/plain"
	"geodns/internal/operate/offline"
)

// judge returns an error if a commit is rejected, and notes its warnings. previous is the commit that it would
// replace, or "" if no flaw may count as old.
func (j *Job) judge(ctx context.Context, commit, previous string) error {
	after, err := j.survey(ctx, commit, true)
	if err != nil {
		return err
	}
	var before offline.Survey
	if previous != "" {
		// If the previous commit cannot be surveyed, every flaw counts as new.
		before, _ = j.survey(ctx, previous, after.FailsTest())
	}
	warnings, err := after.Judge(before)
	for i, text := range warnings {
		if i == plain.MaxListed {
			j.Note(plain.Count(len(warnings)-i, "more warning") + " omitted; run geodns check")
			break
		}
		j.Note(fmt.Sprintf("warning about commit %.8s: %s", commit, text))
	}
	return err
}

func (j *Job) survey(ctx context.Context, commit string, tests bool) (offline.Survey, error) {
	var s offline.Survey
	err := j.withCopy(ctx, commit, func(c offline.Candidate) (err error) {
		s, err = c.Survey(j.Config, tests)
		return err
	})
	if err != nil {
		return offline.Survey{}, err
	}
	return s, nil
}
