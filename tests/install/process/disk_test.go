package process

import (
	"strings"
	"testing"

	"geodns/tests/harness/needs"
)

// Such a file system reports no free space.
func TestDiskWithoutASizeIsNotFull(t *testing.T) {
	needs.Root(t)
	m := newLoneServer(t)
	m.Launcher = []string{"unshare", "--mount", "sh", "-ec", `mount -t tmpfs -o size=0,mode=700 none state; exec "$@"`, "sh"}
	m.Start()
	if got := m.MustRun("status"); strings.Contains(got, "almost full") {
		t.Errorf("the status is\n%s\nwant no warning about the disk", got)
	}
}
