//go:build !linux

package help

// findDemoSocket finds nothing, because only Linux has geodns demo.
func findDemoSocket() string { return "" }
