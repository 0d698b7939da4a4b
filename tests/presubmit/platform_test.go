package presubmit

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Builds for other platforms than 64-bit Linux ended in many undefined names. They
// end before anything is compiled, with the reason alone.
func TestOtherPlatforms(t *testing.T) {
	for platform, builds := range map[string]bool{"linux/amd64": true, "linux/arm64": true, "linux/386": false, "freebsd/amd64": false, "darwin/arm64": true, "darwin/amd64": true, "windows/amd64": true} {
		system, arch, _ := strings.Cut(platform, "/")
		cmd := exec.Command("go", "list", "geodns/cmd/geodns")
		cmd.Env = append(os.Environ(), "GOOS="+system, "GOARCH="+arch)
		out, err := cmd.CombinedOutput()
		if builds != (err == nil) || builds == strings.Contains(string(out), "needs-64-bit-Linux") {
			t.Errorf("go list for %s gave %v:\n%s\nwant supported=%t, and a reason if it is not", platform, err, out, builds)
		}
	}
}
