package offline

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/child"
	"geodns/internal/base/humanize"
	"geodns/internal/base/osfile"
	"geodns/internal/config"
	"geodns/internal/geo"
)

// checkout is a temporary copy of a git revision. Making it changes nothing in the repository.
type checkout struct {
	git      Git
	revision string
	tree     string // the directory with the files
	config   string // the configuration in it that was loaded, or ""
	top      string // the repository's working tree; "" if it is bare
	// skipped lists the links and submodules that were not copied.
	skipped config.Errors
	gaps    humanize.Gaps
	// submodules lists the paths of the submodules, copied or not.
	submodules []string
	// searched is the directory whose files ownIncludes has read, relative to tree. rewritten is true if it has changed any.
	searched  string
	rewritten bool

	// The other fields are for readSparingly. like may be nil.
	like    *checkout
	gitDir  string
	entries []entry
	linked  map[string]bool // the files that are shared with like, by path from tree
	omitted []string        // the paths in git of the files that were left out
}

// Git runs git with further environment variables, and returns its output.
type Git func(env []string, args ...string) (string, error)

// git runs git in the current directory, and returns its output or its message.
func git(env []string, args ...string) (string, error) { return gitWithInput("", env, args...) }

func gitWithInput(input string, env []string, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.Command("git", args...)
	cmd.Env = append(cmd.Environ(), env...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := child.Run(cmd); err != nil {
		oneLine := strings.Join(strings.Fields(stderr.String()), " ")
		return "", fmt.Errorf("git: %s", humanize.Text(cmp.Or(oneLine, err.Error())))
	}
	return strings.TrimRight(stdout.String(), "\r\n"), nil
}

// checkOut copies the revision in REVISION or REVISION:PATH, and returns the copy of the path. As in
// git, PATH starts at the top of the repository unless it begins with a dot. The default is within,
// or the current directory if that is outside the repository.
func (s Source) checkOut(arg, within string) (c *checkout, path string, err error) {
	revision, path, explicit := strings.Cut(arg, ":")
	id, err := git(nil, "rev-parse", "--verify", "--end-of-options", revision+"^{tree}")
	if err != nil {
		return nil, "", fmt.Errorf(
			"%s is not a file, a directory or a git revision (%w); check its spelling, and fetch it if it is a revision",
			humanize.Text(arg), err)
	}
	prefix, _ := git(nil, "rev-parse", "--show-prefix") // empty in a bare repository
	here, _ := os.Getwd()
	if filepath.IsAbs(within) {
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
	c = &checkout{git: git, revision: revision, tree: filepath.Join(dir, "tree")}
	if top, err := git(nil, "rev-parse", "--show-toplevel"); err == nil && top != "" {
		c.top = filepath.FromSlash(top)
	}
	gitDir, err := git(nil, "rev-parse", "--absolute-git-dir")
	if s.Like != nil {
		c.like = s.Like.checkout
	}
	copied := false
	if err = cmp.Or(err, os.Mkdir(c.tree, 0o700)); err == nil && s.ForDiff {
		copied, err = c.readSparingly(gitDir, id)
	}
	if err == nil && !copied {
		err = c.readTree(gitDir, c.top, id, c.tree, 0)
	}
	if err == nil {
		err = c.cutLinks()
	}
	if err == nil && (!filepath.IsLocal(cmp.Or(path, ".")) || !exists(filepath.Join(c.tree, path))) {
		err = fmt.Errorf("%s not found in revision %s; name the configuration or the zones directory, as in %[2]s:zones",
			humanize.Text(path), revision)
	}
	return c, filepath.Join(c.tree, path), err
}

// cutLinks makes the symbolic links that do not lead to a file of the revision lead nowhere. A hook
// shows errors to the pusher, and both sides of a diff would read the same file.
func (c *checkout) cutLinks() error {
	root, err := os.OpenRoot(c.tree)
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.Type() != fs.ModeSymlink {
			return err
		}
		if _, err := root.Stat(name); err == nil || errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		c.skipped = append(c.skipped, config.Error{
			File: filepath.Join(c.tree, name), Message: "the link leads outside the repository, so it is not followed",
		})
		return cmp.Or(root.Remove(name), root.Symlink(".git", name)) // git never checks out this name
	})
}

// contains reports whether a path is in the copy.
func (c *checkout) contains(path string) bool { return osfile.Inside(c.tree, path) }

// load reads a configuration in the revision, without the secrets and other files that only a server
// needs.
func (c *checkout) load(path string) (*config.Config, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	cfg, err := config.Parse(path, data)
	if err != nil {
		return nil, err
	}
	if cfg.Zones = c.own(cfg.Zones); !c.contains(cfg.Zones) {
		return nil, fmt.Errorf(
			"%s reads its zones from %s, which is outside the repository; "+
				"use a relative path there, or name the directory, as in %s:zones", path, cfg.Zones, c.revision)
	}
	c.config = path
	c.ownGeography(&cfg.Geo)
	return cfg, nil
}

// conceal removes what an error quotes from geolocation files that are not part of the revision.
func (c *checkout) conceal(err error) error {
	list := geo.Errors(geoErrors(err))
	for i, e := range list {
		if e.Line > 0 && !c.contains(e.File) {
			list[i] = geo.Error{
				File: e.File, Message: "the file has errors, which are not shown because it is outside the revision; run geodns check",
			}
		}
	}
	if !slices.ContainsFunc(list, func(e geo.Error) bool { return e.File != "" }) {
		return err
	}
	return fmt.Errorf("cannot load geolocation data:\n%w", slices.Compact(list))
}

// VerifyHead returns git's error unless the current directory is in a repository whose HEAD is a commit.
func VerifyHead() error {
	_, err := git(nil, "rev-parse", "--verify", "HEAD")
	return err
}
