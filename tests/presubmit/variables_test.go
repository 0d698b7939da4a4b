package presubmit

import (
	"regexp"
	"strings"
	"testing"
)

// A switch for one test is soon forgotten, and then no target runs that test.
func TestVariablesAreListed(t *testing.T) {
	_, section, _ := strings.Cut(string(read(t, "../README.md")), "\n## Variables\n")
	section, _, _ = strings.Cut(section, "\n## ")
	variable := regexp.MustCompile(`GEODNS_TEST_([A-Z_]+)`)
	files := []string{"../README.md", "../bench/README.md", "../../Makefile", "../../docs/performance.md"}
	for _, p := range list(t) {
		if p.ours() {
			files = append(files, p.files()...)
			files = append(files, p.testFiles()...)
		}
	}
	for _, file := range files {
		for _, match := range variable.FindAllStringSubmatch(string(read(t, file)), -1) {
			if !strings.Contains(section, "`"+match[1]+"`") && !strings.Contains(section, "`"+match[1]+"=") {
				t.Errorf("%s has %s, which is not under Variables in tests/README.md; use a part or a size from tests/harness/suite instead", file, match[0])
			}
		}
	}
}
