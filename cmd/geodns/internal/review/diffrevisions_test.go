package review

import (
	"os"
	"os/exec"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

// diff copies only some expectation files out of git. Those of an unedited zone count if its answers change.
func TestDiffOfRevisionsTestsTheNeighbours(t *testing.T) {
	needs.Programs(t, "git")
	suite.Slow(t)
	t.Chdir(clitest.ReviewDir(t,
		"geodns.yaml", "risky-changes: strict\n",
		"zones/a.example.zone", holdTop+"www A 192.0.2.1\n",
		"zones/b.example.zone", holdTop+"www CNAME www.a.example.\n",
		"zones/b.example.expect", "world www A gets 192.0.2.1\n",
		"zones/c.example.zone", holdTop,
		"zones/c.example.expect", "world @ NS never NODATA\n",
	))
	git := func(args ...string) {
		t.Helper()
		args = append([]string{"-c", "user.name=t", "-c", "user.email=t@example.org"}, args...)
		if out, err := exec.Command("git", args...).CombinedOutput(); err != nil {
			t.Fatalf("git %q: %v: %s", args, err, out)
		}
	}
	git("init", "--quiet")
	git("add", "--all")
	git("commit", "--quiet", "--message", "Start")
	if err := os.WriteFile("zones/a.example.zone", []byte(holdTop+"www A 192.0.2.2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	git("commit", "--quiet", "--all", "--message", "Renumber")
	for _, command := range []string{"diff HEAD~1 HEAD", "diff HEAD~1 ."} {
		geodns.Expect(t, command, cli.ExitFailure, `fails geodns test: b.example.expect:1`)
	}
}
