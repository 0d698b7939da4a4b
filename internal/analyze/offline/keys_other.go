//go:build !linux

package offline

import "geodns/internal/analyze/check"

// useKeys does nothing: only servers have a key directory, and they need Linux.
func useKeys(*check.Options, string) {}
