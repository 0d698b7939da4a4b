package gitdir

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness/needs"
)

func TestCommitAgreesWithGit(t *testing.T) {
	needs.Programs(t, "git")
	for _, script := range []string{
		"git init -q; commit",
		"git init -q --object-format=sha256; commit",
		"git init -q; commit; git branch a; commit; git pack-refs --all",
		"git init -q; commit; git pack-refs --all; commit",
		"git init -q; commit; git switch -q --detach; commit",
		"git init -q; commit; git worktree add -q linked; cd linked; commit",
	} {
		dir := t.TempDir()
		cmd := exec.Command("sh", "-ec", "commit() { git -c user.name=a -c user.email=a@example.org commit -q --allow-empty -m a; }; "+
			script+`; mkdir zones; ln -s "$PWD/zones" ~/link; git rev-parse HEAD`)
		cmd.Dir, cmd.Env = t.TempDir(), []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH"), "GIT_DEFAULT_REF_FORMAT=files"}
		want, err := cmd.Output()
		if got := Read(filepath.Join(dir, "link")).Commit; err != nil || got != strings.TrimSpace(string(want)) {
			t.Errorf("after %s (error: %v): got commit %q, want %q", script, err, got, want)
		}
	}
}

func FuzzHead(f *testing.F) {
	f.Add("ref: refs/heads/main\n", "# sorted\n"+strings.Repeat("a", 40)+" refs/heads/main\n")
	f.Add("ref: refs/heads/.invalid\n", "")
	valid := regexp.MustCompile(`^(|[[:xdigit:]]{40}|[[:xdigit:]]{64})$`)
	f.Fuzz(func(t *testing.T, current, packed string) {
		dir := t.TempDir()
		for name, text := range map[string]string{"HEAD": current, "packed-refs": packed} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := head(dir); !valid.MatchString(got) {
			t.Errorf("got %q, want a commit ID or nothing", got)
		}
	})
}

// Debian's git cannot write this format yet, so the repositories are stored.
func TestCommitInReftable(t *testing.T) {
	for _, name := range []string{"reflog", "linked", "sha256", "detached", "blocks"} {
		dir := filepath.Join("testdata", name)
		if got, want := head(dir), text(filepath.Join(dir, "want")); got != want || want == "" {
			t.Errorf("%s: got commit %q, want %q", name, got, want)
		}
	}
}

func FuzzReftable(f *testing.F) {
	tables, _ := filepath.Glob("testdata/*/reftable/*.ref")
	for _, file := range tables {
		f.Add(contents(file))
	}
	f.Fuzz(func(t *testing.T, table []byte) {
		if value, found := findRef(table, "refs/heads/main"); len(value) > 2*len(table) || (!found && value != "") {
			t.Errorf("got %q (found: %t), want a value from the table", value, found)
		}
	})
}
