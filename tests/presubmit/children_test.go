package presubmit

import (
	"regexp"
	"testing"
)

// As process 1, geodns reaps every process that package child does not know. A command that is started
// otherwise would sometimes lose its exit code.
func TestProgramsStartThroughChild(t *testing.T) {
	makesCommand := regexp.MustCompile(`\bexec\.(Command|Cmd)`)
	startsCommand := regexp.MustCompile(`(cmd|\))\.(Run|Start|Wait|Output|CombinedOutput)\(\)`)
	seen := 0
	for _, p := range list(t) {
		inProduct := isWithin(p.name(), "cmd", "internal")
		if !p.ours() || !inProduct || p.name() == "internal/base/child" {
			continue
		}
		for _, file := range p.files() {
			text := read(t, file)
			if !makesCommand.Match(text) {
				continue
			}
			seen++
			if call := startsCommand.Find(text); call != nil {
				t.Errorf("%s calls %s; use Run, Start and Wait of internal/base/child", file, call)
			}
		}
	}
	if seen == 0 {
		t.Error("found no file that starts a program")
	}
}
