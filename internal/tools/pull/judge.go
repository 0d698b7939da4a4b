//go:build linux

package pull

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"geodns/internal/analyze/offline"
	"geodns/internal/base/atomicfile"
	"geodns/internal/base/humanize"
)

// acceptedFile, in the git directory, holds the last commit that a pull has judged and checked out. If it is lost or
// damaged, the checkout is only judged more strictly.
const acceptedFile = "geodns-accepted"

func (r repository) recordAccepted(commit string) error {
	return atomicfile.Replace(filepath.Join(r.dir, acceptedFile), nil, atomicfile.Bytes([]byte(commit)))
}

// judgeCheckout judges the commit in the checkout if it has skipped the checks, as after a fresh clone or a git pull by hand.
func (j *Job) judgeCheckout(ctx context.Context) error {
	head := j.resolve(ctx, "HEAD")
	recorded, _ := os.ReadFile(filepath.Join(j.dir, acceptedFile))
	accepted := j.resolve(ctx, string(recorded))
	if accepted != "" && accepted == head {
		return nil
	}
	return j.judge(ctx, head, accepted)
}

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
		if i == humanize.MaxListed {
			j.Note(humanize.Count(len(warnings)-i, "more warning") + " omitted; run geodns check")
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
