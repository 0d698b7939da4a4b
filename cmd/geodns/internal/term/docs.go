package term

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// packagedDocs is where the packages and the container images put docs/.
const packagedDocs = "/usr/share/doc/geodns/docs"

// InstalledDocs returns the directory of the manual that was installed with this program.
func InstalledDocs() string {
	program, err := os.Executable()
	if err != nil {
		return packagedDocs
	}
	return docsBeside(program)
}

// docsBeside looks for the manual of PREFIX/bin/geodns below PREFIX.
func docsBeside(program string) string {
	prefix := filepath.Dir(filepath.Dir(program))
	// The packages have a second copy, because minimal systems drop the files in share/doc. They may keep its directories.
	for _, place := range []string{"share/doc/geodns/docs", "share/geodns/manual/docs"} {
		dir := filepath.Join(prefix, place)
		if _, err := os.Stat(filepath.Join(dir, "README.md")); err == nil {
			return dir
		}
	}
	return packagedDocs
}

// LocateSection names a link's section apart from the file, so that the path can be given to a pager.
func LocateSection(link string) string {
	page, anchor, hasSection := strings.Cut(link, "#")
	text := InstalledDocs() + "/" + page
	if hasSection {
		text += fmt.Sprintf(" under %q", strings.ReplaceAll(anchor, "-", " "))
	}
	return text
}
