package needs

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// envChild makes the test binary act as a package whose one test needs this program.
const envChild = "GEODNS_TEST_NEEDS"

const wholePackage = "package"

func TestMain(m *testing.M) {
	if os.Getenv(envChild) == wholePackage && SkipsPackage() {
		return
	}
	m.Run()
}

func TestOutcomes(t *testing.T) {
	if need := os.Getenv(envChild); need != "" {
		if need != wholePackage {
			Programs(t, need)
		}
		return
	}
	for _, test := range []struct{ need, strict, flag, want string }{
		{"/bin/sh", "", "", "--- PASS"},
		{"/bin/sh", "", "-test.short", "--- SKIP"},
		{"/bin/sh", "1", "-test.short", "--- PASS"},
		{"absent", "", "", "needs absent in PATH (scripts/deps installs it)\n--- SKIP"},
		{"absent", "1", "", "--- FAIL"},
		{wholePackage, "", "", "SKIP: the whole package needs"},
		{wholePackage, "", "-test.run=Outcomes", "--- PASS"},
		{wholePackage, "1", "", "--- PASS"},
	} {
		cmd := exec.Command(os.Args[0], "-test.v", test.flag)
		cmd.Env = []string{"PATH=" + t.TempDir(), envChild + "=" + test.need, EnvStrict + "=" + test.strict}
		out, err := cmd.CombinedOutput()
		if !strings.Contains(string(out), test.want) || (err != nil) != (test.want == "--- FAIL") {
			t.Errorf("needing %s with strict=%q and the flag %q gave %v:\n%s\nwant %q", test.need, test.strict, test.flag, err, out, test.want)
		}
	}
}
