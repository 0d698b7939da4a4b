//go:build linux

package pull

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

const smallZone = "$TTL 60\n@ SOA ns h 1 3600 600 604800 60\n@ NS ns\nns A 192.0.2.53\n"

// sandbox is a Job in a new repository.
type sandbox struct {
	*Job
	t     *testing.T
	notes []string
}

func newSandbox(t *testing.T) *sandbox {
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	top, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	s := &sandbox{t: t}
	s.Job = &Job{
		Config: filepath.Join(top, "geodns.yaml"), Timeout: 10 * time.Minute,
		Note:       func(text string) { s.notes = append(s.notes, text) },
		repository: repository{top: top, dir: filepath.Join(top, ".git"), timeout: 10 * time.Minute},
		zones:      filepath.Join(top, "zones"),
	}
	s.do("init", "--initial-branch=main")
	return s
}

func (s *sandbox) do(args ...string) {
	s.t.Helper()
	if _, err := s.git(s.t.Context(), append([]string{"-c", "user.name=test", "-c", "user.email=test@example.org"}, args...)...); err != nil {
		s.t.Fatalf("git %v: %v", args, err)
	}
}

func (s *sandbox) write(name, text string) {
	path := filepath.Join(s.top, name)
	if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
		s.t.Fatal(err)
	}
}

func (s *sandbox) commit() {
	s.do("-c", "core.fsync=none", "add", "--all")
	s.do("commit", "--message=edit")
}

func TestDeletedZones(t *testing.T) {
	s := newSandbox(t)
	for i := range maxDeleted + 1 {
		s.write(fmt.Sprintf("zones/old/z%d.zone", i), smallZone)
	}
	s.write("zones/deleted.zone", smallZone+"a TXT a\n")
	s.write("zones/renamed.zone", smallZone+"b TXT b\n")
	s.commit()
	s.do("mv", "zones/old", "zones/new")
	s.do("mv", "zones/renamed.zone", "zones/other.zone")
	s.do("rm", "zones/deleted.zone")
	s.commit()
	got := slices.Sorted(maps.Keys(s.deletedZones(t.Context())))
	if want := []string{"deleted.", "renamed."}; !slices.Equal(got, want) || s.notes != nil {
		t.Errorf("beside many moved files: got %q with the notes %q, want %q without notes", got, s.notes, want)
	}
	s.do("rm", "-r", "zones/new")
	s.commit()
	if got := s.deletedZones(t.Context()); len(got) > 0 || len(s.notes) != 1 {
		t.Errorf("after too many deletions: got %v with the notes %q, want no zones and one note", got, s.notes)
	}
}
