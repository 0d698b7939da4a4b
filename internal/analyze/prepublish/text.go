package prepublish

import (
	"path/filepath"

	"geodns/internal/analyze/check"
	"geodns/internal/analyze/offline"
	"geodns/internal/base/riskychange"
)

// checkText returns the errors that only the text of the candidate's file shows, at the names in scope.
func (v *view) checkText() []riskychange.Flaw {
	if v.file == "" {
		return nil
	}
	return check.Slips(v.candidate.Zone, v.scope.Names, v.finder(v.version), func() (string, *check.Options) {
		dir := v.Settings.Start.Zones
		path := filepath.Join(dir, v.file)
		o := &check.Options{Roots: map[string]string{path: dir}}
		offline.ReadBy(v.Settings.Config(), o)
		return path, o
	})
}
