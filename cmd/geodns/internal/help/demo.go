//go:build linux

package help

import "geodns/internal/tools/demo"

func findDemoSocket() string { return demo.FindSocket() }
