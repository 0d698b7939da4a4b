package keymgr

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"geodns/internal/dns/zonefile"
)

// The samples were written by the build that introduced format 2, and must never change.
func TestFrozenStates(t *testing.T) {
	t.Parallel()
	for sample, want := range map[string]string{
		"incoming":     `roll-algorithm "" [csk 13 true incoming 15 false]`,
		"outgoing":     `roll-sign "" [outgoing 13 false csk 15 true]`,
		"other":        `move-ds "" [other 13 false csk 13 true]`,
		"unanswered":   `publishing "unanswered" [csk 13 false]`,
		"contradicted": `publishing "contradicted" [csk 13 false]`,
	} {
		name := filePrefix(zonefile.Apex(example)) + stateSuffix
		frozen, fresh := directory(filepath.Join("testdata", "format-2", sample)), directory(t.TempDir())
		s, err := frozen.readState(name)
		if err != nil {
			t.Fatal(err)
		}
		var roles []string
		for _, k := range s.Keys {
			roles = append(roles, fmt.Sprint(k.Role, " ", k.Algorithm, " ", k.Offered))
		}
		if got := fmt.Sprintf("%s %q %v", s.Phase, s.Doubt, roles); got != want || s.Format != 2 {
			t.Errorf("%s: got %s in format %d, want %s", sample, got, s.Format, want)
		}
		must(0, fresh.write(&s))
		if got := must(os.ReadFile(fresh.path(name))); string(got) != string(must(os.ReadFile(frozen.path(name)))) {
			t.Errorf("%s is stored differently, which needs a new format:\n%s", sample, got)
		}
	}
}

// The sample was written by the build that introduced spares and editions, and must never change.
func TestFrozenSpare(t *testing.T) {
	t.Parallel()
	f := OpenFiles(filepath.Join("testdata", "spare"))
	f.readSpares()
	s := f.spares[zonefile.Apex(example)]
	want := must(os.ReadFile(f.dir.path(filePrefix(zonefile.Apex(example)) + spareSuffix)))
	if got := s.encode(); string(got) != string(want) || s.Edition.Step == 0 {
		t.Errorf("the spare is stored as\n%s\nwant\n%s", got, want)
	}
}
