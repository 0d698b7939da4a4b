//go:build linux

package pull

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
)

// announceReplaced tells the server of the removals that a fast-forward brings. A server that misses one takes a new file for an edit,
// and so publishes the dynamic records of a private zone whose name that file reuses. It can miss even a file that stays deleted,
// because it reads no files while it awaits its peer, or holds its configuration.
// Call it before the checkout moves, because the server watches the files.
func (j *Job) announceReplaced(ctx context.Context, commit string) error {
	cfg, err := j.settings()
	if err != nil || cfg.Control == "" || j.resolve(ctx, "HEAD") == "" {
		return nil // the commit may mend these
	}
	files, err := j.findReplaced(ctx, commit)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(files, maxDeleted) {
		// A server that is stopped, stuck or older than 1.7 must still get its commits.
		if j.connect(cfg.Control).FilesReplaced(ctx, some) != nil {
			break
		}
	}
	return nil
}

// findReplaced returns the files that the commits up to commit delete, even if they add others in their place. Their names are
// relative to the zones directory. A file that is only renamed, or that is restored, is left out.
func (j *Job) findReplaced(ctx context.Context, commit string) (files []string, err error) {
	dir, missing := filepath.EvalSymlinks(j.zones)
	if missing != nil {
		return nil, nil
	}
	list := func(command, statuses, renames string) []fileChange {
		// Without --full-history, a merge that keeps a file hides the branch that has deleted it.
		changes, failed := j.listChanges(ctx, dir, command, "--full-history", "--diff-filter="+statuses, renames, "HEAD.."+commit)
		err = errors.Join(err, failed)
		return changes
	}
	vacated := findVacated(list("log", "AD", "--no-renames"))
	if len(vacated) == 0 {
		return nil, err
	}
	created := map[string]bool{}
	deleted := map[string]bool{}
	for _, c := range list("log", "AD", "--find-renames") {
		if c.status == "A" {
			created[filepath.Base(c.path)] = true
		} else {
			deleted[filepath.Base(c.path)] = true
		}
	}
	for _, c := range list("diff", "DM", "--no-renames") {
		name := filepath.Base(c.path)
		if vacated[c.path] && (created[name] || deleted[name]) {
			file, _ := filepath.Rel(dir, filepath.Join(j.top, c.path)) // both are absolute
			files = append(files, file)
		}
	}
	return files, err
}

// findVacated returns the paths of the deletions that no addition of the same name and contents undoes.
func findVacated(changes []fileChange) map[string]bool {
	lost := map[deletedFile]int{}
	for _, c := range changes {
		if name := filepath.Base(c.path); c.status == "D" {
			lost[deletedFile{name, c.oldBlob}]++
		} else {
			lost[deletedFile{name, c.newBlob}]--
		}
	}
	paths := map[string]bool{}
	for _, c := range changes {
		if lost[deletedFile{filepath.Base(c.path), c.oldBlob}] > 0 {
			paths[c.path] = true
		}
	}
	return paths
}
