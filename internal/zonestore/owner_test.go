package zonestore

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"geodns/tests/harness/needs"
)

// Regression: the service could not open a store that root had created or rebuilt.
func TestRootCreatesFilesForTheService(t *testing.T) {
	const service = 65534
	dir := t.TempDir()
	if os.Geteuid() != 0 || os.Chown(dir, service, service) != nil {
		needs.Unmet(t, "root, to create files of another user")
	}
	path := filepath.Join(dir, "db")
	for _, how := range []string{"created", "rebuilt in root's directory"} {
		s, err := Open(path, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range []string{path, path + serialsSuffix} {
			var st unix.Stat_t
			if err := unix.Stat(file, &st); err != nil || st.Uid != service || st.Gid != service {
				t.Errorf("%s: %s belongs to %d:%d (%v)", how, file, st.Uid, st.Gid, err)
			}
		}
		if err := errors.Join(s.Close(), os.Truncate(path, 0), os.Chown(dir, 0, 0)); err != nil {
			t.Fatal(err)
		}
	}
}

// Regression: a link with the name of a temporary file made the store overwrite the link's target.
func TestPlantedLinks(t *testing.T) {
	for kind, link := range map[string]func(string, string) error{"hard": os.Link, "symbolic": os.Symlink} {
		for _, suffix := range []string{".new", serialsSuffix + ".new"} {
			path, victim := filepath.Join(t.TempDir(), "db"), filepath.Join(t.TempDir(), "victim")
			if err := errors.Join(os.WriteFile(victim, []byte("intact"), 0o600), link(victim, path+suffix)); err != nil {
				t.Fatal(err)
			}
			s, err := Open(path, slog.New(slog.DiscardHandler))
			must(t, err)
			must(t, s.Close())
			if text, _ := os.ReadFile(victim); string(text) != "intact" {
				t.Errorf("wrote through a %s link at db%s", kind, suffix)
			}
		}
	}
}

// Regression: root followed the service user's link to another store, and gave that user a copy.
func TestRootFollowsOnlyItsOwnLinks(t *testing.T) {
	dir, victim, log := t.TempDir(), filepath.Join(t.TempDir(), "db"), slog.New(slog.DiscardHandler)
	if os.Geteuid() != 0 || os.Chown(dir, 65534, 65534) != nil {
		needs.Unmet(t, "root, to create files of another user")
	}
	open := func(path string) error {
		s, err := Open(path, log)
		if err != nil {
			return err
		}
		return s.Close()
	}
	link := filepath.Join(dir, "db")
	must(t, errors.Join(open(victim), os.Symlink(victim, link)))
	if open(link) == nil {
		t.Error("followed a link in another user's directory")
	}
	must(t, errors.Join(os.Chown(dir, 0, 65534), os.Chmod(dir, 0o770)))
	if open(link) == nil {
		t.Error("followed a link in a group-writable directory")
	}
	must(t, errors.Join(os.Chmod(dir, 0o750), open(link)))
}

// Regression: opening the pipe blocked the start.
func TestPipeAsSerials(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	must(t, unix.Mkfifo(path+serialsSuffix, 0o600))
	if _, err := Open(path, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "db.serials is not a regular file") {
		t.Errorf("Open beside a named pipe = %v, want an error that db.serials is not a regular file", err)
	}
}

// Regression: a crash while creating the store left a second name, which blocked every rebuild.
func TestLeftoverDraft(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	must(t, errors.Join(os.WriteFile(path, nil, 0o600), os.Link(path, path+".new")))
	s, err := Open(path, slog.New(slog.DiscardHandler))
	must(t, err)
	must(t, s.Close())
}
