package suite

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// The environment variables that adjust the tests that -run or -bench has chosen.
const (
	// EnvSize is a number, such as that of zones, queries or faults.
	EnvSize = "GEODNS_TEST_SIZE"
	// EnvFor is a duration, such as that of a partition.
	EnvFor = "GEODNS_TEST_FOR"
	// EnvPrevious is the path of the previous release's binary.
	EnvPrevious = "GEODNS_TEST_PREVIOUS"
	// EnvWrite makes tests rewrite the generated files that they otherwise compare.
	EnvWrite = "GEODNS_TEST_WRITE"
)

// Size returns the number in EnvSize, if that is set.
func Size(t testing.TB, otherwise int) int {
	t.Helper()
	return number(t, EnvSize, otherwise)
}

// Duration returns the duration in EnvFor, if that is set.
func Duration(t testing.TB, otherwise time.Duration) time.Duration {
	t.Helper()
	text := os.Getenv(EnvFor)
	if text == "" {
		return otherwise
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		t.Fatalf("%s=%q is not a positive duration, such as 10m", EnvFor, text)
	}
	return d
}

// Previous returns the absolute path of the previous release's binary, or "" if the test has only this build.
// make conformance builds that release, and runs each test that calls Previous.
func Previous(t testing.TB) string {
	t.Helper()
	path := os.Getenv(EnvPrevious)
	if path == "" {
		return ""
	}
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// KeepsArtifacts reports whether go test -artifacts keeps what a test saves in its ArtifactDir.
func KeepsArtifacts() bool { return flag.Lookup("test.artifacts").Value.String() == "true" }

// Writes reports whether EnvWrite is set.
func Writes() bool { return os.Getenv(EnvWrite) != "" }

// Pattern returns the value of -run that chooses exactly one test or subtest.
func Pattern(name string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^") + "$"
}
