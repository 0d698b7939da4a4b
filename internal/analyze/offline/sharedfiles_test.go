package offline

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

// describeCopy returns the kind and content of each file in the copy of a revision.
func describeCopy(t *testing.T, v *Version) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(v.checkout.tree, func(path string, e fs.DirEntry, err error) error {
		if err == nil {
			target, _ := os.Readlink(path)
			data, _ := os.ReadFile(path)
			files[v.Display(path)] = e.Type().String() + target + v.Display(string(data))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestRevisionsShareOnlyEqualFiles(t *testing.T) {
	needs.Programs(t, "git")
	suite.Slow(t)
	const top = "$TTL 60\n@ SOA ns.example.net. h 1 3600 600 604800 60\n@ NS ns.example.net.\n"
	dir, _ := filepath.EvalSymlinks(t.TempDir())
	t.Chdir(dir)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	run := func(args ...string) {
		t.Helper()
		_, err := git(nil, append([]string{"-c", "user.name=t", "-c", "user.email=t@example.org"}, args...)...)
		must(err)
	}
	write := func(name, text string) {
		must(os.MkdirAll(filepath.Dir(name), 0o700))
		must(os.WriteFile(name, []byte(text), 0o600))
	}
	commit := func() {
		run("add", "--all")
		run("commit", "--quiet", "--allow-empty", "--message", "Edit")
	}
	open := func(revision string, s Source) *Version {
		v := &Version{}
		t.Cleanup(v.Close)
		_, _, err := v.configureRevision(s, revision, ".")
		must(err)
		return v
	}
	run("init", "--quiet")
	for _, name := range []string{"a", "b", "c"} {
		write("zones/"+name+".example.zone", top)
	}
	write("zones/a.example.expect", "world @ NS never NODATA\n")
	write("zones/parts/hosts.inc", "www A 192.0.2.1\n")
	commit()
	for _, c := range []struct {
		name   string
		edit   func()
		shares bool
	}{
		{"no edit", func() {}, true},
		{"an edit", func() { write("zones/b.example.zone", top+"www A 192.0.2.2\n") }, true},
		{"a removal", func() { must(os.Remove("zones/c.example.zone")) }, true},
		{"links", func() {
			must(os.Symlink("b.example.zone", "zones/c.example.zone"))
			must(os.Symlink(dir, "zones/outside"))
		}, true},
		{"a folder for a link", func() {
			must(os.Remove("zones/outside"))
			write("zones/outside/-a [b]*.inc", "\n")
		}, true},
		{"other line endings", func() { write(".gitattributes", "*.zone text eol=crlf\n") }, false},
		{"an edit with those line endings", func() { write("zones/b.example.zone", top) }, true},
		{"an absolute include", func() { write("zones/b.example.zone", top+"$INCLUDE "+dir+"/zones/parts/hosts.inc\n") }, true},
		{"an edit of that include", func() { write("zones/parts/hosts.inc", "www A 192.0.2.3\n") }, false},
	} {
		c.edit()
		commit()
		old := open("HEAD~1", Source{ForDiff: true})
		wantOld := describeCopy(t, old)
		now := open("HEAD", Source{ForDiff: true, Like: old})
		now.Files = &Files{}
		must(now.CopyExpectations(Unaffected{}))
		if got, want := describeCopy(t, now), describeCopy(t, open("HEAD", Source{})); !maps.Equal(got, want) {
			t.Errorf("after %s, the copy beside the old revision has\n%q\nwant\n%q", c.name, got, want)
		}
		if got := describeCopy(t, old); !maps.Equal(got, wantOld) {
			t.Errorf("after %s, the old revision's copy has\n%q\nwant\n%q", c.name, got, wantOld)
		}
		const unedited = "zones/a.example.zone"
		if shares := sameFile(filepath.Join(old.checkout.tree, unedited), filepath.Join(now.checkout.tree, unedited)); shares != c.shares {
			t.Errorf("after %s, the copies share %s: %t, want %t", c.name, unedited, shares, c.shares)
		}
	}
}
