package offline

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/plain"
	"geodns/internal/config"
)

// checkout is a temporary copy of a git revision. Making it changes nothing in the repository.
type checkout struct {
	revision string
	tree     string // the directory with the files
}

// git runs git in the current directory, and returns its output or its message.
func git(env []string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command("git", args...)
	cmd.Env, cmd.Stderr = append(cmd.Environ(), env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git: %s", plain.Text(cmp.Or(strings.TrimSpace(stderr.String()), err.Error())))
	}
	return strings.TrimRight(string(out), "\r\n"), nil
}

// checkOut copies the revision in REVISION or REVISION:PATH, and returns the copy of the path. As in
// git, PATH starts at the top of the repository unless it begins with a dot. The default is within,
// or the current directory if that is outside the repository.
func checkOut(arg, within string) (c *checkout, path string, err error) {
	revision, path, explicit := strings.Cut(arg, ":")
	id, err := git(nil, "rev-parse", "--verify", "--end-of-options", revision+"^{tree}")
	if err != nil {
		return nil, "", fmt.Errorf("%s is not a file, a directory or a git revision (%w); check its spelling, and fetch it if it is a revision", plain.Text(arg), err)
	}
	prefix, _ := git(nil, "rev-parse", "--show-prefix") // empty in a bare repository
	if here, _ := os.Getwd(); filepath.IsAbs(within) {
		within, _ = filepath.Rel(here, within)
	}
	switch {
	case !explicit && filepath.IsLocal(filepath.Join(prefix, within)):
		path = filepath.Join(prefix, within)
	case !explicit, path == ".", strings.HasPrefix(path, "./"), strings.HasPrefix(path, "../"):
		path = filepath.Join(prefix, path)
	}
	dir, err := os.MkdirTemp("", "geodns-")
	if err != nil {
		return nil, "", err
	}
	c = &checkout{revision, filepath.Join(dir, "tree")}
	// Unlike git archive, this ignores export-ignore, so that no zone goes missing.
	gitDir, err := git(nil, "rev-parse", "--absolute-git-dir")
	env := []string{"GIT_INDEX_FILE=" + filepath.Join(dir, "index"), "GIT_WORK_TREE=" + c.tree, "GIT_DIR=" + gitDir}
	if err = cmp.Or(err, os.Mkdir(c.tree, 0o700)); err == nil {
		_, err = git(env, "-C", c.tree, "-c", "core.splitIndex=false", "-c", "core.sparseCheckout=false", "read-tree", "--reset", "-u", "--no-recurse-submodules", id)
	}
	if err == nil && (!filepath.IsLocal(cmp.Or(path, ".")) || !exists(filepath.Join(c.tree, path))) {
		err = fmt.Errorf("%s not found in revision %s; name the configuration or the zones directory, as in %[2]s:zones", plain.Text(path), revision)
	}
	return c, filepath.Join(c.tree, path), err
}

// complete checks that a configuration's zones are in the revision. Downloaded geolocation files are
// rarely committed, so it copies those that are missing from the working tree.
func (c *checkout) complete(path string) error {
	data, _ := os.ReadFile(path)
	cfg, err := config.Parse(path, data)
	if err != nil {
		return nil //nolint:nilerr // Loading the configuration reports the error.
	}
	inside := func(file string) (string, bool) {
		rel, err := filepath.Rel(c.tree, file)
		return rel, err == nil && filepath.IsLocal(rel)
	}
	if _, ok := inside(cfg.Zones); !ok {
		return fmt.Errorf("%s reads its zones from %s, which is outside the repository; use a relative path there, or name the directory, as in %s:zones", path, cfg.Zones, c.revision)
	}
	files := append(slices.Clone(cfg.Geo.Databases), cfg.Geo.Whois)
	for _, feed := range cfg.Geo.Feeds {
		files = append(files, feed.File)
	}
	top, noWorkTree := git(nil, "rev-parse", "--show-toplevel")
	root, err := os.OpenRoot(c.tree) // a link in the revision must not redirect the copy
	if err != nil {
		return err
	}
	defer root.Close()
	for _, file := range files {
		if rel, ok := inside(file); ok && noWorkTree == nil && !exists(file) {
			if data, err := os.ReadFile(filepath.Join(top, rel)); err == nil {
				if err := cmp.Or(root.MkdirAll(filepath.Dir(rel), 0o700), root.WriteFile(rel, data, 0o600)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
