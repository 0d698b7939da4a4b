package offline

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"geodns/internal/base/child"
	"geodns/internal/base/osfile"
	"geodns/internal/config"
)

// Candidate is a temporary copy of a server's checkout as it would be at another commit. Unlike a
// revision under review, it has the untracked files, such as keys, and its links are followed.
type Candidate struct{ c *checkout }

// Stage copies a commit of the checkout at top into the empty directory temp. zones is the zones directory.
func Stage(git Git, top, gitDir, commit, zones, temp string) (Candidate, error) {
	c := &checkout{git: git, revision: commit, top: top, tree: filepath.Join(temp, "tree")}
	n := Candidate{c}
	if err := cmp.Or(os.Mkdir(c.tree, 0o755), c.readTree(gitDir, top, commit, c.tree, 0)); err != nil {
		return n, err
	}
	// git rm leaves an empty .gitmodules after the last submodule. Without that file, git fills none.
	if len(c.submodules) > 0 && exists(filepath.Join(c.tree, ".gitmodules")) {
		return n, fmt.Errorf("submodules are not supported; remove %s with git rm, and keep the files in one repository", c.submodules[0])
	}
	root, err := os.OpenRoot(c.tree)
	if err != nil {
		return n, err
	}
	defer root.Close()
	untracked, err := git(nil, "-C", top, "--git-dir", gitDir, "ls-files", "--others", "--directory", "-z")
	for name := range strings.FieldsFuncSeq(untracked, func(r rune) bool { return r == 0 }) {
		err = cmp.Or(err, n.adopt(root, filepath.Clean(name), n.Locate(zones)))
	}
	return n, cmp.Or(err, c.ownIncludes(c.tree))
}

// adopt adds an untracked file or directory to the copy.
func (n Candidate) adopt(root *os.Root, name, zones string) error {
	from, to := filepath.Join(n.c.top, name), filepath.Join(n.c.tree, name)
	if _, err := root.Lstat(name); err == nil {
		entries, _ := os.ReadDir(from) // if it is a file, git refuses to overwrite it
		for _, e := range entries {
			err = cmp.Or(err, n.adopt(root, filepath.Join(name, e.Name()), zones))
		}
		return err
	}
	if err := root.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	if !osfile.Inside(zones, to) {
		return root.Symlink(from, name)
	}
	// $INCLUDE follows no link out of the zones directory.
	var stderr strings.Builder
	cmd := exec.Command("cp", "-a", from, to)
	cmd.Stderr = &stderr
	if err := child.Run(cmd); err != nil {
		return fmt.Errorf("cannot copy the untracked %s (%w): %s", from, err, stderr.String())
	}
	return nil
}

// Locate returns the copy of an absolute path that leads into the checkout, and any other path unchanged.
func (n Candidate) Locate(path string) string {
	path = filepath.Clean(path)
	if parent := filepath.Dir(path); parent != path {
		if dir := n.Locate(parent); n.c.contains(dir) {
			return filepath.Join(dir, filepath.Base(path))
		}
	}
	if target, err := filepath.EvalSymlinks(path); err == nil && osfile.Inside(n.c.top, target) {
		return n.c.own(target)
	}
	return path
}

// JudgeSettings is like the function for the server's files once the commit is checked out. configuration is the absolute
// path of the server's own.
func (n Candidate) JudgeSettings(configuration string) error {
	cfg, err := config.LoadCopy(configuration, n.Locate)
	if err == nil {
		previous := func() (*config.Config, error) { return config.Load(configuration) }
		err = cmp.Or(judgeSource(cfg, previous), JudgeSettings(configuration, cfg, previous))
	} else {
		err = cmp.Or(n.checkZonesDirectory(configuration), err)
	}
	if err != nil {
		return errors.New(strings.ReplaceAll(err.Error(), n.c.tree, n.c.top))
	}
	return nil
}

// checkZonesDirectory returns an error if the commit should have the zones directory, but lacks it. The usual advice to
// create the directory would not help, because the server still has it. Other errors are left to config.LoadCopy.
func (n Candidate) checkZonesDirectory(configuration string) error {
	data, err := os.ReadFile(n.Locate(configuration))
	if err != nil {
		return nil
	}
	cfg, err := config.Parse(configuration, data)
	if err != nil {
		return nil
	}
	zones := n.Locate(cfg.Zones)
	if !n.c.contains(zones) || exists(zones) {
		return nil
	}
	placeholder, _ := filepath.Rel(n.c.tree, filepath.Join(zones, ".gitkeep")) // zones is inside the tree
	return fmt.Errorf("%s: directory not found in this commit; git keeps no empty directory, so commit an empty file %s, "+
		"or correct \"zones\" in %s", cfg.Zones, placeholder, configuration)
}
