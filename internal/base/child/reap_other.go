//go:build !linux

package child

// ReapOrphans does nothing, because geodns runs in containers only on Linux.
func ReapOrphans() {}

func (*family) reap() {}
