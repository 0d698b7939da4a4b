package storelayout

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestEachItemIsDescribed(t *testing.T) {
	seen := map[string]bool{}
	for _, item := range ListItems() {
		name := string(item.File) + item.Mark.Kind // marks are read by their kind alone
		if seen[name] || item.Writer == "" || item.Encoding == "" || item.Backup == 0 {
			t.Errorf("got %+v, want a name of its own, a writer, an encoding and a rule for backups", item)
		}
		seen[name] = true
		if _, err := os.Stat(filepath.Join("../..", item.Writer)); err != nil {
			t.Errorf("the writer of %s: %v, want a package below internal", name, err)
		}
	}
}

// Operators' scripts and other releases know these paths.
func TestReleasedPaths(t *testing.T) {
	for backup, want := range map[Backup][]string{
		Copied:   {"/s/keys", "/s/exported", "/s/exported/secondaries", "/s/db.delegations", "/s/db.history", "/s/db.etcd/token"},
		Emptied:  {"/s/db.serials"},
		Omitted:  {"/s/db.answers", "/s/db.notified", "/s/db.sent", "/s/db.name", "/s/db.withdrawn", "/s/db.waiting"},
		Unneeded: {"/s/db.corrupt-", "/s/db.geo", "/s/db.etcd"},
	} {
		var got []string
		for _, file := range ListFiles(backup) {
			got = append(got, file.Path("/s/db"))
		}
		if !slices.Equal(got, want) {
			t.Errorf("ListFiles(%d) has the paths %q, want %q", backup, got, want)
		}
	}
}
