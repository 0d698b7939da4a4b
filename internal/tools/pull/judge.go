//go:build linux

package pull

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/analyze/offline"
	"geodns/internal/base/osfile"
	"geodns/internal/config"
)

// judge returns an error if a commit is rejected. That depends on its settings alone: the primary judges each zone, and
// holds only those with a fault.
func (j *Job) judge(ctx context.Context, commit string) error {
	if j.keepsSettings(ctx, commit) {
		return nil
	}
	err := j.withCopy(ctx, commit, func(c offline.Candidate) error { return c.JudgeSettings(j.Config) })
	if err == nil || errors.As(err, new(failure)) { // a failure is no fault of the commit
		return err
	}
	return fmt.Errorf("commit %.8s is rejected, so the checkout is unchanged: %w", commit, err)
}

// keepsSettings reports whether the configuration loads, and a commit changes no file that it reads. In doubt it returns false,
// which only costs time.
func (j *Job) keepsSettings(ctx context.Context, commit string) bool {
	changes, err := j.listChanges(ctx, j.top, "diff", "--no-renames", "HEAD", commit)
	if err != nil {
		return false
	}
	read, err := j.listSettingsFiles()
	if err != nil {
		return false
	}
	for _, c := range changes {
		file := filepath.Join(j.top, c.path)
		isRead := slices.ContainsFunc(read, func(named string) bool { return osfile.Inside(named, file) })
		changesOthers := !c.isOfPlainFile() || strings.HasPrefix(path.Base(c.path), ".git") // as a link or a filter does
		if isRead || changesOthers {
			return false
		}
	}
	deletes := slices.ContainsFunc(changes, func(c fileChange) bool { return c.status == "D" })
	return !deletes || j.hasZonesDirectory(ctx, commit)
}

// listSettingsFiles loads the configuration, and returns the real paths of what it names besides the zones directory.
func (j *Job) listSettingsFiles() (files []string, err error) {
	err = j.asServer(func() error {
		_, err := config.LoadCopy(j.Config, func(file string) string {
			if file != j.zones {
				files = append(files, resolveLinks(file))
			}
			return file
		})
		return err
	})
	return files, err
}

// resolveLinks is like filepath.EvalSymlinks for a path that need not exist.
func resolveLinks(file string) string {
	if resolved, err := filepath.EvalSymlinks(file); err == nil {
		return resolved
	}
	if parent := filepath.Dir(file); parent != file {
		return filepath.Join(resolveLinks(parent), filepath.Base(file))
	}
	return file
}

// hasZonesDirectory reports whether a commit has the zones directory. git keeps no empty one.
func (j *Job) hasZonesDirectory(ctx context.Context, commit string) bool {
	files, err := j.git(ctx, "--literal-pathspecs", "ls-tree", "--name-only", commit, "--", resolveLinks(j.zones))
	return err == nil && files != ""
}
