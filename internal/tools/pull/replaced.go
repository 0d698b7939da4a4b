//go:build linux

package pull

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
)

// announceReplaced tells the server of the removals that a fast-forward would hide. It would take a new file for an edit,
// and so publish the dynamic records of a private zone whose name that file reuses.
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

// findReplaced returns the files that the commits up to commit delete, and for which they may add others. Their names are
// relative to the zones directory. A file that is only renamed, or that returns unchanged, is left out.
func (j *Job) findReplaced(ctx context.Context, commit string) (files []string, err error) {
	dir, missing := filepath.EvalSymlinks(j.zones)
	if missing != nil {
		return nil, nil
	}
	listFiles := func(command ...string) map[string]bool {
		out, failed := j.git(ctx, slices.Concat([]string{"--literal-pathspecs"}, command, []string{"--name-only", "-z", "HEAD.." + commit, "--", dir})...)
		err = errors.Join(err, failed)
		names := map[string]bool{}
		for _, path := range nulFields(out) {
			name, _ := filepath.Rel(dir, filepath.Join(j.top, path)) // both are absolute
			names[name] = true
		}
		return names
	}
	// Without --full-history, a merge that keeps a file hides the branch that has deleted it.
	listLogged := func(status, renames string) map[string]bool {
		return listFiles("log", "--full-history", "--no-show-signature", "--format=", "--diff-filter="+status, renames)
	}
	vacated := listLogged("D", "--no-renames")
	if len(vacated) == 0 {
		return nil, err
	}
	created := map[string]bool{}
	for name := range listLogged("A", "--find-renames") {
		created[filepath.Base(name)] = true
	}
	deleted := listLogged("D", "--find-renames")
	edited := listFiles("diff", "--diff-filter=M", "--no-renames")
	gone := listFiles("diff", "--diff-filter=D", "--no-renames")
	for name := range vacated {
		mayReturnElsewhere := created[filepath.Base(name)] || (deleted[name] && len(created) > 0)
		if edited[name] || (gone[name] && mayReturnElsewhere) {
			files = append(files, name)
		}
	}
	slices.Sort(files)
	return files, err
}
