//go:build !linux

package egress

import "net/netip"

// isOwn reports false, because the server runs on another machine.
func isOwn(netip.Addr) bool { return false }
