//go:build !manual

package main

import (
	"os"
	"runtime"

	"geodns/internal/base/child"
)

func main() {
	// Nothing reads the heap profile, but the runtime records one because etcd links runtime/pprof.
	runtime.MemProfileRate = 0
	child.ReapOrphans()
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}
