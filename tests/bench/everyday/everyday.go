// Package everyday defines the load and the settings with which the benchmarks measure a server that is not overloaded.
package everyday

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
)

// Rate is the number of queries per second. They arrive one by one.
const Rate = 2000

// placement matches the keys that a benchmark sets itself, with their indented values.
var placement = regexp.MustCompile(`(?m)^(listen|http|zones|store|control|probe-allow):.*\n( .*\n)*`)

// ReadSettings returns the configuration that a binary's geodns init writes, without addresses and paths.
func ReadSettings(binary string) (string, error) {
	dir, err := os.MkdirTemp("", "init")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	if out, err := exec.Command(binary, "init", "--dir", dir, "example.org", "192.0.2.1").CombinedOutput(); err != nil {
		return "", fmt.Errorf("geodns init: %w\n%s", err, out)
	}
	text, err := os.ReadFile(filepath.Join(dir, "geodns.yaml"))
	return placement.ReplaceAllString(string(text), ""), err
}
