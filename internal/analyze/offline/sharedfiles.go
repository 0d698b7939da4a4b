package offline

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/change/zonedir"
)

// This file spares git from writing the files of a revision that geodns diff has already, or does not need.

// The modes of git's entries.
const (
	regularMode   = "100" // followed by the permissions
	submoduleMode = "160000"
)

// entry is a file, link or submodule in git's index.
type entry struct{ mode, object, path string }

func (e entry) isRegular() bool { return strings.HasPrefix(e.mode, regularMode) }

// parseEntries reads the output of git ls-files --stage -z.
func parseEntries(listing string) (list []entry) {
	for line := range strings.FieldsFuncSeq(listing, func(r rune) bool { return r == 0 }) {
		var e entry
		line, e.path, _ = strings.Cut(line, "\t")
		e.mode, line, _ = strings.Cut(line, " ")
		e.object, _, _ = strings.Cut(line, " ")
		list = append(list, e)
	}
	return list
}

// listAttributes returns the files that decide what git writes for the others, such as their line endings.
func listAttributes(entries []entry) []entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return !strings.EqualFold(path.Base(e.path), ".gitattributes") })
}

// readSparingly is like readTree for the top of a revision. It links the regular files that are the same in c.like, and
// leaves out the expectation files. It reports false if it has written nothing, and readTree must do the work.
func (c *checkout) readSparingly(gitDir, id string) (ok bool, err error) {
	if remotes, _ := git(nil, "config", "--get-regexp", `^(remote\..*\.promisor|extensions\.partialclone)$`); remotes != "" {
		return false, nil // in a partial clone, checkout-index would fetch each file separately
	}
	c.gitDir = gitDir
	_, unread := c.runIn(gitDir, c.tree, "read-tree", "--no-recurse-submodules", id)
	listing, unlisted := c.runIn(gitDir, c.tree, "ls-files", "--stage", "-z")
	entries := parseEntries(listing)
	if cmp.Or(unread, unlisted) != nil || slices.ContainsFunc(entries, func(e entry) bool { return e.mode == submoduleMode }) {
		return false, nil
	}
	c.entries, c.linked = entries, map[string]bool{}
	shared := c.listShared()
	hasLinks := slices.ContainsFunc(entries, func(e entry) bool { return !e.isRegular() }) // one may lead to an expectation file
	folders := map[string]bool{}
	var needed []string
	for _, e := range entries {
		name := filepath.FromSlash(e.path)
		omits := !hasLinks && strings.HasSuffix(name, zonedir.ExpectSuffix)
		if folder := filepath.Dir(name); (omits || shared[e]) && !folders[folder] {
			folders[folder] = true
			_ = os.MkdirAll(filepath.Join(c.tree, folder), 0o777) // otherwise git reports the error
		}
		switch {
		case omits:
			c.omitted = append(c.omitted, e.path)
		case shared[e] && os.Link(filepath.Join(c.like.tree, name), filepath.Join(c.tree, name)) == nil:
			c.linked[name] = true
		default:
			needed = append(needed, e.path)
		}
	}
	return true, c.write(needed)
}

// listShared returns the entries that c.like has as git would write them for c.
func (c *checkout) listShared() map[entry]bool {
	shared := map[entry]bool{}
	if c.like != nil && !c.like.rewritten && slices.Equal(listAttributes(c.entries), listAttributes(c.like.entries)) {
		for _, e := range c.like.entries {
			shared[e] = e.isRegular()
		}
	}
	return shared
}

// write lets git write files of the index that readSparingly has made.
func (c *checkout) write(paths []string) error {
	if len(paths) == 0 {
		return nil
	}
	env, args := c.commandIn(c.gitDir, c.tree, "checkout-index", "--force", "-z", "--stdin")
	_, err := gitWithInput(strings.Join(paths, "\x00")+"\x00", env, args...)
	return err
}

// CopyExpectations adds the expectation files that Source.ForDiff has left out, apart from those of the unaffected zones.
func (v *Version) CopyExpectations(u Unaffected) error {
	c := v.checkout
	if c == nil {
		return nil
	}
	spared := map[string]bool{}
	for i := range v.Results {
		r := &v.Results[i]
		byZone := filepath.Join(filepath.Dir(r.File), strings.TrimSuffix(r.Apex.String(), "."))
		for _, stem := range [...]string{strings.TrimSuffix(r.File, zonedir.Suffix), byZone} {
			soFar, known := spared[stem]
			spared[stem] = u.Has(r.Apex) && (soFar || !known)
		}
	}
	return c.write(slices.DeleteFunc(slices.Clone(c.omitted), func(path string) bool {
		return spared[filepath.Join(c.tree, strings.TrimSuffix(path, zonedir.ExpectSuffix))]
	}))
}

// relative returns the path of a file in the copy from its top.
func (c *checkout) relative(path string) string {
	rel, _ := filepath.Rel(c.tree, path) // both are absolute, or neither is
	return rel
}

// isSearched reports whether ownIncludes has found nothing to change in a file, as part of c.like.
func (c *checkout) isSearched(path string) bool {
	return c.linked[c.relative(path)] && c.like.searched == c.searched
}

// rewrite replaces a file of the copy, and leaves alone the revision that shares it.
func (c *checkout) rewrite(path string, data []byte) error {
	c.rewritten = true
	return cmp.Or(os.Remove(path), os.WriteFile(path, data, 0o600))
}
