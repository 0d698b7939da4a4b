package files

import (
	"math"

	"geodns/internal/change/zonedir"
	"geodns/internal/steer/snapshot"
)

// After a restart or a takeover, the served zone shows how many records a file has lost, but not from which of its $INCLUDE
// files. So each member notes their sizes whenever it sees the accepted files. Such a note may be of an older commit, and
// therefore only says where the served zone's loss can have been.

// NoteIncluded notes the sizes of the includes of a file that this server or its primary has accepted.
func (ld *Loader) NoteIncluded(r *zonedir.Result) {
	if len(r.Stats.Included) == 0 {
		return
	}
	sizes := map[string]int{}
	for path, records := range r.Stats.Included {
		sizes[ld.Dir.Name(path)] = records
	}
	ld.store.DB.NoteIncluded(r.Apex, sizes)
}

// estimateIncluded returns the greatest sizes that a file's includes can have had in the served version.
func (ld *Loader) estimateIncluded(r *zonedir.Result) map[string]int {
	if len(r.Stats.Included) == 0 || !ld.Settings.Config().RefusesRisky() {
		return nil
	}
	const anySize = math.MaxInt32
	noted := ld.store.DB.Included(r.Apex)
	sizes := map[string]int{}
	for path, records := range r.Stats.Included {
		if had, ok := noted[ld.Dir.Name(path)]; ok {
			sizes[path] = had
		} else if records == 0 { // without a note, only an empty file is suspect
			sizes[path] = anySize
		}
	}
	return sizes
}

// exceedsShrinkLimit reports whether a held file would be refused for its size. had is that of the former primary's file.
func (ld *Loader) exceedsShrinkLimit(r *zonedir.Result, had int, others func() *snapshot.Table) bool {
	decision, _ := ld.Dir.JudgeSize(r, had, ld.estimateIncluded(r), others)
	return decision.Refused
}

// previewZones returns the zones that would be served if all files of a scan were accepted.
func (ld *Loader) previewZones(read []*zonedir.Result) *snapshot.Table {
	var c snapshot.Change
	for _, r := range read {
		if r.Zone != nil {
			c.Put = append(c.Put, snapshot.Serve(r.Zone))
		}
	}
	return ld.Snapshot.Load().Zones.With(c)
}
