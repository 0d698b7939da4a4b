package backup

import (
	"archive/tar"
	"cmp"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/internal/config"
)

// The store may be in the configuration's directory, which is copied whole.
func TestStateOfThisMachineIsOmitted(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	store := filepath.Join(dir, "geodns.db")
	for suffix, want := range map[string]bool{".answers": false, ".name": false, ".notified": false, ".withdrawn": false, ".waiting": false, ".notes": true} {
		if err := os.WriteFile(store+suffix, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		a := archive{Writer: tar.NewWriter(io.Discard), config: &config.Config{Store: store}, added: map[string]bool{}}
		if err := a.addTree(dir); err != nil || a.added[store+suffix] != want {
			t.Errorf("geodns.db%s is in the backup: %t (%v), want %t", suffix, a.added[store+suffix], err, want)
		}
	}
}

func TestLinkThatAppearsDuringTheBackup(t *testing.T) {
	private := t.TempDir()
	dir := filepath.Join(t.TempDir(), "exported")
	err := cmp.Or(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(private, "file"), nil, 0o600))
	found, unresolved := resolve(dir)
	if err := cmp.Or(err, unresolved, os.Remove(dir), os.Symlink(private, dir)); err != nil {
		t.Fatal(err)
	}
	a := archive{Writer: tar.NewWriter(io.Discard), config: &config.Config{}, added: map[string]bool{}}
	if err := a.addRecursively(found.enter("file")); err == nil || len(a.added) > 0 {
		t.Errorf("the backup has %v (%v), want nothing and an error", a.added, err)
	}
}

// A source that is a link is followed, unlike a link within a source.
func TestSourcesBesideTheStore(t *testing.T) {
	file := filepath.Join(t.TempDir(), "geodns.yaml")
	state := t.TempDir() + "/"
	if err := os.WriteFile(file, []byte("store: "+state+"db\nzones: .\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, paths, err := sources(file)
	got := slices.DeleteFunc(paths, func(path string) bool { return !strings.HasPrefix(path, state) })
	want := []string{state + "keys", state + "db", state + "exported", state + "db.delegations", state + "db.history", state + "db.etcd/token"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the sources beside the store are %q (%v), want %q", got, err, want)
	}
}
