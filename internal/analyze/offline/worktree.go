package offline

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/config"
)

// This file keeps a revision apart from the working tree: both sides of a diff must not read the same file.

// maxSubmoduleDepth limits submodules within submodules.
const maxSubmoduleDepth = 4

// readTree copies a commit or tree into dir, with the submodules whose commits are on this machine.
// top is the repository's working tree, or "".
func (c *checkout) readTree(gitDir, top, id, dir string, depth int) error {
	_ = os.Remove(c.index()) // that of the previous repository
	// Unlike git archive, this ignores export-ignore, so that no zone goes missing.
	if _, err := c.runIn(gitDir, dir, "read-tree", "--reset", "-u", "--no-recurse-submodules", id); err != nil {
		return err
	}
	listing, err := c.runIn(gitDir, dir, "ls-files", "--stage", "-z")
	for _, e := range parseEntries(listing) {
		if e.mode == submoduleMode {
			c.submodules = append(c.submodules, e.path)
			c.readSubmodule(gitDir, top, e.object, dir, e.path, depth)
		}
	}
	return err
}

func (c *checkout) index() string { return filepath.Join(filepath.Dir(c.tree), "index") }

// commandIn returns the arguments of Git for a command that works on a directory of the copy.
func (c *checkout) commandIn(gitDir, dir string, args ...string) (env, all []string) {
	env = []string{"GIT_INDEX_FILE=" + c.index(), "GIT_WORK_TREE=" + dir, "GIT_DIR=" + gitDir}
	return env, append([]string{"-C", dir, "-c", "core.splitIndex=false", "-c", "core.sparseCheckout=false"}, args...)
}

func (c *checkout) runIn(gitDir, dir string, args ...string) (string, error) {
	env, all := c.commandIn(gitDir, dir, args...)
	return c.git(env, all...)
}

func (c *checkout) readSubmodule(gitDir, top, commit, dir, path string, depth int) {
	places := []string{filepath.Join(gitDir, "modules", path)}
	if top != "" {
		top = filepath.Join(top, path)
		places = append(places, filepath.Join(top, ".git"))
	}
	for _, place := range places {
		if depth < maxSubmoduleDepth && exists(place) && c.readTree(place, top, commit, filepath.Join(dir, path), depth+1) == nil {
			return
		}
	}
	c.skipped = append(c.skipped, config.Error{
		File:    filepath.Join(dir, path),
		Message: "the commit of this submodule is not available; fetch it, as with git submodule update --init",
	})
}

// own returns the revision's copy of a path in the working tree, and any other path unchanged.
func (c *checkout) own(path string) string {
	if rel, err := filepath.Rel(c.top, path); err == nil && c.top != "" && !c.contains(path) && filepath.IsLocal(rel) {
		return filepath.Join(c.tree, rel)
	}
	return path
}

// ownIncludes makes each $INCLUDE that names the working tree by an absolute path name the revision.
func (c *checkout) ownIncludes(zones string) error {
	if c.top == "" {
		return nil
	}
	c.searched = c.relative(zones)
	top := filepath.ToSlash(c.top) + "/"
	include := regexp.MustCompile(`(?m)^((?i:\$INCLUDE)[ \t]+"?)` + regexp.QuoteMeta(top))
	replacement := "${1}" + strings.ReplaceAll(filepath.ToSlash(c.tree), "$", "$$") + "/"
	return filepath.WalkDir(zones+string(filepath.Separator), func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return nil // loading the zones reports what matters
		}
		if c.isSearched(path) {
			return nil
		}
		data, err := os.ReadFile(path)
		if err != nil || !bytes.Contains(data, []byte(top)) {
			return err
		}
		return c.rewrite(path, include.ReplaceAll(data, []byte(replacement)))
	})
}

// ownGeography makes the settings name the revision's geolocation files. Downloaded ones are rarely
// committed, so missing ones come from the working tree.
func (c *checkout) ownGeography(g *config.Geo) {
	for _, file := range geoFiles(g) {
		*file = c.own(*file)
		rel, err := filepath.Rel(c.tree, *file)
		if err != nil || c.top == "" || exists(*file) || !exists(filepath.Join(c.top, rel)) {
			continue
		}
		if _, err := c.git(nil, "-C", c.top, "ls-files", "--error-unmatch", "--", rel); err == nil {
			c.gaps.Add(humanize.WrongSide, "%s not found, so the working tree's version was read; compare with a revision that has it", *file)
		}
		*file = filepath.Join(c.top, rel)
	}
}

// gapsFor lists what the copy lacks of the files that a configuration needs.
func (c *checkout) gapsFor(cfg *config.Config) humanize.Gaps {
	gaps := c.gaps
	for _, e := range c.skipped {
		if mayHoldZones(cfg, e.File) || filepath.Base(e.File) == configName {
			gaps.Add(humanize.Skipped, "%s may hold zones or their settings, and was not read", e.File)
		}
	}
	return gaps
}
