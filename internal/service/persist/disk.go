package persist

import (
	"path/filepath"

	"golang.org/x/sys/unix"

	"geodns/internal/base/problem"
	"geodns/internal/zonestore"
)

// DiskProblems warns of a nearly full disk to which the server or its pulls write. Nothing else may show that: the store
// lives on its free pages for a while, and a failing pull needs space to record its failure.
func (st *Store) DiskProblems(zones problem.Workflow) []problem.Problem {
	cfg := st.Settings.Start
	pullsFail := zones == problem.Pulled && (zonestore.DirNearlyFull(cfg.Zones) || lacksInodes(cfg.Zones))
	var text string
	switch {
	case st.isDiskNearlyFull():
		text = "the disk of the store " + cfg.Store + " is almost full: changes may be refused, or lost on restart"
		if pullsFail {
			text += ", and geodns pull may fail"
		}
	case pullsFail:
		text = "the disk of the zone files in " + cfg.Zones + " is almost full: geodns pull may fail"
	default:
		return nil
	}
	return []problem.Problem{{Code: problem.DiskNearlyFull, Text: text, Remedy: "free some space on the full disk, and check its inodes with df -i"}}
}

func (st *Store) isDiskNearlyFull() bool {
	if st.Durable() {
		return st.DB.NearlyFull() || lacksInodes(st.Settings.Start.Store)
	}
	if st.Settings.Start.Store == "" {
		return false
	}
	// A full disk may be why there is no store. A read-only image has no free space either, but that is no fault.
	dir := filepath.Dir(st.Settings.Start.Store)
	return unix.Access(dir, unix.W_OK) == nil && zonestore.DirNearlyFull(dir)
}

// leastInodes is about what the pull of a small commit needs.
const leastInodes = 16

// lacksInodes reports whether the disk of a path can take hardly any more files. btrfs has no such limit, and reports zeros.
func lacksInodes(path string) bool {
	var disk unix.Statfs_t
	return unix.Statfs(path, &disk) == nil && disk.Files > 0 && disk.Ffree < leastInodes
}
