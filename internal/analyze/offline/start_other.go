//go:build !linux

package offline

import "geodns/internal/config"

// start does nothing, because the server needs Linux.
func (*configCheck) start(*config.Config, bool) {}
