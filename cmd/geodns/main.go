//go:build !manual

package main

import (
	"os"

	"geodns/internal/base/child"
)

func main() {
	child.ReapOrphans()
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}
