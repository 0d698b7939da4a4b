package main

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/tests/harness/needs"
)

func TestBackupFollowsNoPlantedLinks(t *testing.T) {
	needs.Root(t)
	const root, service = 0, 902
	const secret = "the contents of a private file"
	s := startSite(t, "store: geodns.db\n")
	for _, c := range []struct {
		name, link, target             string
		linkOwner, dirOwner, fileOwner int
		saved                          bool
	}{
		{"to a directory", "exported", "private", service, root, root, false},
		{"to a file", "exported", "private/token", service, root, root, false},
		{"above a file", "geodns.db.etcd", "private", service, root, root, false},
		{"behind root's link", "exported", "planted", root, root, root, false},
		{"to root's file in the user's directory", "exported", "private", service, service, root, false},
		{"to the user's own files", "exported", "private", service, service, service, true},
		{"of root", "exported", "private", root, root, root, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			outside := t.TempDir()
			dir := filepath.Join(outside, "private")
			file := filepath.Join(dir, "token")
			planted := filepath.Join(outside, "planted")
			link := filepath.Join(s.dir, c.link)
			defer os.Remove(link)
			if err := cmp.Or(
				os.Mkdir(dir, 0o700), os.Chown(dir, c.dirOwner, 0),
				os.WriteFile(file, []byte(secret), 0o600), os.Chown(file, c.fileOwner, 0),
				os.Symlink("private/../private", planted), os.Lchown(planted, service, 0),
				os.Symlink(filepath.Join(outside, c.target), link), os.Lchown(link, c.linkOwner, 0),
			); err != nil {
				t.Fatal(err)
			}
			code, archive, said := s.geodns("backup", "-")
			saved := strings.Contains(archive, secret)
			if warned := strings.Contains(said, "the backup omits"); code != cli.ExitOK || saved != c.saved || warned == c.saved {
				t.Errorf("backup exited with %d, saved the file: %t, and said %q; want 0, %t, and a warning if it is omitted", code, saved, said, c.saved)
			}
		})
	}
}
