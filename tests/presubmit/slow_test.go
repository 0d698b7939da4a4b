package presubmit

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

// A slow test that is renamed would otherwise return to make test-quick unnoticed.
func TestSlowTestsExist(t *testing.T) {
	all := list(t)
	for line := range strings.Lines(string(read(t, "../slow.txt"))) {
		words := strings.Fields(line)
		if len(words) == 0 || line[0] == '#' {
			continue
		}
		p := all[module+"internal/"+words[0]]
		for _, name := range words[1:] {
			declares := func(path string) bool { return bytes.Contains(read(t, path), []byte("\nfunc "+name+"(")) }
			if p == nil || !slices.ContainsFunc(p.testFiles(), declares) {
				t.Errorf("tests/slow.txt lists %s, which is not in internal/%s; correct or remove it", name, words[0])
			}
		}
	}
}
