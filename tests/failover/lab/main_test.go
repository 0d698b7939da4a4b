package lab

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/project"
)

// envTree names the source tree whose samples and manual are used.
const envTree = "GEODNS_TEST_TREE"

// comparisonsPerCPU is high because a run mostly waits.
const comparisonsPerCPU = 4

var target harness.Target

func TestMain(m *testing.M) {
	flag.Parse()
	if os.Args[0] == goClientName {
		goClientMain(flag.Arg(0), flag.Arg(1))
		return
	}
	if insideRun() {
		target.Binary = os.Getenv(harness.EnvBinary)
		os.Exit(m.Run())
	}
	if needs.SkipsPackage() {
		return
	}
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	raiseParallelism()
	code := harness.Main(m, &target)
	if testing.Verbose() {
		fmt.Print(summary.table())
	}
	os.Exit(code)
}

func raiseParallelism() {
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		_ = flag.Set("test.parallel", strconv.Itoa(comparisonsPerCPU*min(runtime.NumCPU(), 4)))
	}
}

// readTree returns a file of the source tree under test.
func readTree(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(inTree(path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func inTree(path string) string {
	if tree := os.Getenv(envTree); tree != "" {
		return filepath.Join(tree, path)
	}
	return project.Path(path)
}
