//go:build linux

package pull

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/server/control"
)

// acceptHeld loads the files that a promoted server holds because its checkout might be stale. Call it only
// if the checkout has just been found to equal the remote branch.
func (j *Job) acceptHeld(ctx context.Context) error {
	cfg, err := j.settings()
	if err != nil || cfg.Control == "" || len(cfg.Fleet.Servers) == 0 {
		return nil // the reload reports the first two
	}
	server := j.connect(cfg.Control)
	status, err := server.Status(ctx, true)
	if errors.As(err, new(control.StoppedError)) {
		return nil
	}
	// A fresh clone, or a git pull by hand, has skipped the checks.
	verify := sync.OnceValue(func() error { return j.verify(ctx, j.resolve(ctx, "HEAD")) })
	for _, p := range status.Problems {
		shrinks := func(o plain.Problem) bool { return o.Code == problem.HeldFileShrinks && o.Zone == p.Zone }
		if p.Code == problem.FileHeld && !slices.ContainsFunc(status.Problems, shrinks) {
			if rejected := verify(); rejected != nil {
				return fmt.Errorf("the commit in the checkout is rejected, so %s is not loaded: %w", p.Zone, rejected)
			}
			err = errors.Join(err, j.accept(ctx, server, p.Zone))
		}
	}
	if err != nil {
		return fmt.Errorf("cannot load the files that wait after a promotion: %w", err)
	}
	return nil
}

func (j *Job) accept(ctx context.Context, server *control.Client, zone string) error {
	z, err := server.Zone(ctx, zone)
	if err != nil || !j.tracks(ctx, z.File) {
		return err
	}
	res, err := server.ReloadZone(ctx, zone, false)
	if err == nil && res.OK() {
		j.Note("loaded the file of " + zone + ", because this checkout is up to date")
	}
	return err
}

// tracks reports whether a file is in git.
func (r repository) tracks(ctx context.Context, file string) bool {
	path, err := filepath.EvalSymlinks(file)
	if err == nil {
		_, err = r.git(ctx, "--literal-pathspecs", "ls-files", "--error-unmatch", "--", path)
	}
	return err == nil
}
