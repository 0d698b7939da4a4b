//go:build linux

package pull

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/tests/harness/suite"
)

func TestFindReplaced(t *testing.T) {
	s := newSandbox(t)
	write := func(name, text string) {
		s.write("zones/"+name+".zone", smallZone+strings.Repeat(text+" TXT "+text+"\n", 40))
	}
	for _, name := range []string{"edited", "moved", "restored", "reused", "vacated", "deleted", "elsewhere"} {
		write(name, name)
	}
	s.commit()
	s.do("mv", "zones/moved.zone", "zones/db.moved")
	s.do("mv", "zones/vacated.zone", "zones/internal.zone")
	s.do("mv", "zones/elsewhere.zone", "zones/renamed.zone")
	s.do("rm", "zones/restored.zone", "zones/reused.zone", "zones/deleted.zone")
	s.commit()
	write("restored", "restored")
	for _, name := range []string{"edited", "reused", "vacated", "public/elsewhere"} {
		write(name, "public")
	}
	s.commit()
	s.requireReplaced("HEAD~2", "deleted.zone", "elsewhere.zone", "reused.zone", "vacated.zone")
}

func TestFindReplacedBehindMerge(t *testing.T) {
	s := newSandbox(t)
	s.write("zones/corp.zone", smallZone)
	s.commit()
	s.do("tag", "served")
	s.do("rm", "zones/corp.zone")
	s.commit()
	s.do("tag", "removed")
	s.do("reset", "--hard", "served")
	s.write("zones/corp.zone", smallZone+"www TXT public\n")
	s.commit()
	s.do("merge", "--strategy=ours", "--no-edit", "removed")
	s.requireReplaced("served", "corp.zone")
}

// With log.showSignature, git would print text between the names.
func TestFindReplacedInSignedCommits(t *testing.T) {
	suite.Slow(t) // it needs ssh-keygen
	s := newSandbox(t)
	s.write("zones/corp.zone", smallZone)
	s.commit()
	s.do("config", "log.showSignature", "true")
	s.do("config", "gpg.format", "ssh")
	key := filepath.Join(t.TempDir(), "key")
	if out, err := exec.Command("ssh-keygen", "-t", "ed25519", "-N", "", "-f", key).CombinedOutput(); err != nil {
		t.Fatalf("ssh-keygen: %v: %s", err, out)
	}
	s.do("rm", "zones/corp.zone")
	s.do("commit", "--gpg-sign="+key, "-m", "remove")
	s.write("zones/corp.zone", smallZone+"www TXT public\n")
	s.commit()
	s.requireReplaced("HEAD~2", "corp.zone")
}

// requireReplaced goes back to a commit, and checks what a pull of the later ones would announce.
func (s *sandbox) requireReplaced(from string, want ...string) {
	s.t.Helper()
	last := s.resolve(s.t.Context(), "HEAD")
	s.do("reset", "--hard", from)
	if got, err := s.findReplaced(s.t.Context(), last); !slices.Equal(got, want) || err != nil {
		s.t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
