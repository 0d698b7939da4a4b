//go:build !linux

package zonestore

import (
	"errors"
	"os"
)

// A store is opened only on Linux. The offline commands need this package for its types.

func markRunning(*os.File, bool)          {}
func isRunning(*os.File) bool             { return false }
func memoryFile(string) (*os.File, error) { return nil, errors.ErrUnsupported }
func lacksSpace(*os.File, uint64) bool    { return false }
func preallocate(*os.File, int64, int64)  {}
func dropPages(start, size uintptr)       {}
