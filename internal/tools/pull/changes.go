//go:build linux

package pull

import (
	"context"
	"slices"
	"strings"
)

// fileChange is what git reports about one file. Only a renamed file has a newPath.
type fileChange struct {
	status           string
	path, newPath    string
	oldBlob, newBlob string
	oldMode, newMode string
}

// isOfPlainFile reports whether neither version is a link or a submodule. An absent version has a mode of zeros.
func (c fileChange) isOfPlainFile() bool {
	isPlain := func(mode string) bool { return strings.HasPrefix(mode, "100") || mode == "000000" }
	return isPlain(c.oldMode) && isPlain(c.newMode)
}

// listChanges runs git log or git diff for the files in dir.
func (r repository) listChanges(ctx context.Context, dir string, command ...string) (changes []fileChange, err error) {
	format := []string{"--raw", "--no-abbrev", "--no-show-signature", "-z", "--format="}
	out, err := r.git(ctx, slices.Concat([]string{"--literal-pathspecs"}, command, format, []string{"--", dir})...)
	// Each file has the fields ":MODE MODE BLOB BLOB STATUS" and its path. A renamed file also has its new path.
	for fields := nulFields(out); len(fields) >= 2; {
		words := strings.Fields(fields[0])
		path := fields[1]
		fields = fields[2:]
		if len(words) < 5 {
			continue
		}
		c := fileChange{status: words[4][:1], path: path, oldBlob: words[2], newBlob: words[3], oldMode: words[0][1:], newMode: words[1]}
		if c.status == "R" && len(fields) > 0 {
			c.newPath = fields[0]
			fields = fields[1:]
		}
		changes = append(changes, c)
	}
	return changes, err
}
