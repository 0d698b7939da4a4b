// Package packages tests what packaging/ builds. Most tests boot a Debian machine, and need root
// and the build tag "packages": run make test-packages.
package packages

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestVersionsSortByAge(t *testing.T) {
	_, _ = os.Stat("../../packaging/version") // a change must invalidate the test cache
	out, err := exec.Command("bash", "-ec", `
		version=$PWD/../../packaging/version; cd "$0"; unset ${!GIT_@}
		export GIT_CONFIG_GLOBAL=/dev/null
		git init -q -b main; git config user.name a; git config user.email a@example.org
		show() { "$version" $(git describe --tags --always --dirty); }
		commit() { echo >>file; git add file; git commit -qm change; }
		for i in {1..10}; do commit; show; done
		for tag in v0.9.0 v0.10.0-rc.1 v0.10.0-rc.2 v0.10.0 v0.10.1; do
			commit; git tag $tag; show
			echo >>file; show
			commit; show
		done`, t.TempDir()).CombinedOutput()
	versions := strings.Fields(string(out))
	if err != nil || len(versions) != 25 {
		t.Fatalf("%v\n%s", err, out)
	}
	for i, v := range versions[1:] {
		if err := exec.Command("dpkg", "--compare-versions", versions[i], "lt", v).Run(); err != nil {
			t.Errorf("%s does not sort before %s: %v", versions[i], v, err)
		}
	}
}
