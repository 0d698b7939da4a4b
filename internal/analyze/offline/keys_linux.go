package offline

import (
	"geodns/internal/analyze/check"
	"geodns/internal/service/keymgr"
)

// useKeys lets a check open the signing keys in dir.
func useKeys(o *check.Options, dir string) { o.Keys = keymgr.OpenFiles(dir) }
