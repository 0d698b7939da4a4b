package gitdir

import (
	"path/filepath"
	"strings"

	"geodns/internal/base/problem"
)

// FindWorkflows returns how edits reach a configuration file and its zones directory. geodns pull updates only the
// checkout of the zones.
func FindWorkflows(configFile, zones string) (w problem.Workflows) {
	_, dir := Locate(zones)
	if dir == "" || !hasRemote(dir) {
		return w
	}
	w.Zones = problem.Pulled
	if _, ofConfig := Locate(configFile); ofConfig == dir {
		w.Config = problem.Pulled
	}
	return w
}

// hasRemote tells a clone from a repository that only records local edits, as etckeeper's does.
func hasRemote(dir string) bool {
	return strings.Contains(text(filepath.Join(commonDir(dir), "config")), `[remote "`)
}
