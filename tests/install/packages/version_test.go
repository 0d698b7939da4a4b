package packages

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness/needs"
	"geodns/tests/harness/project"
)

// versionsByAge returns the version of this tree as a tarball, and the versions of a later history.
func versionsByAge(t *testing.T) []string {
	needs.Programs(t, "git")
	for _, file := range []string{"packaging/version", "cmd/geodns/version.go"} {
		_, _ = os.Stat(project.Path(file)) // a change must invalidate the test cache
	}
	out, err := exec.Command("bash", "-ec", `
		cd `+project.Root()+`; cp --parents packaging/version cmd/geodns/version.go "$0"; cd "$0"; unset ${!GIT_@}
		export GIT_CONFIG_GLOBAL=/dev/null
		packaging/version
		git init -q -b main; git config user.name a; git config user.email a@example.org
		commit() { echo >>file; git add .; git commit -qm change; }
		for number in 9.9.0 9.10.0-rc.1 9.10.0-rc.2 9.10.0 9.10.1; do
			sed -i "s/^var version = .*/var version = \"$number\"/" cmd/geodns/version.go
			commit; untagged=$(packaging/version); git tag v$number
			test $untagged = $(packaging/version); packaging/version
			echo >>file; packaging/version
			commit; packaging/version
		done
		for i in {1..10}; do commit; packaging/version; done`, t.TempDir()).CombinedOutput()
	versions := strings.Fields(string(out))
	if err != nil || len(versions) != 26 {
		t.Fatalf("packaging/version on a sample history gave the error %v, want none and 26 versions:\n%s", err, out)
	}
	return versions
}

func TestVersionsSortByAge(t *testing.T) {
	needs.Programs(t, "dpkg")
	versions := versionsByAge(t)
	for i, v := range versions[1:] {
		if err := exec.Command("dpkg", "--compare-versions", versions[i]+"-1", "lt", v+"-1").Run(); err != nil {
			t.Errorf("%s does not sort before %s: %v", versions[i], v, err)
		}
	}
}

func TestChangelogHasTheVersion(t *testing.T) {
	source, err := os.ReadFile(project.Path("cmd/geodns/version.go"))
	number := regexp.MustCompile(`\nvar version = "(.*)"\n`).FindSubmatch(source)
	if number == nil {
		t.Fatalf("cmd/geodns/version.go has no version (%v)", err)
	}
	heading := regexp.MustCompile(`\n## ` + regexp.QuoteMeta(string(number[1])) + ` - \d{4}-\d\d-\d\d\n`)
	if text, err := os.ReadFile(project.Path("CHANGELOG.md")); !heading.Match(text) {
		t.Errorf(`CHANGELOG.md has no heading "## %s - YYYY-MM-DD" (%v)`, number[1], err)
	}
}
