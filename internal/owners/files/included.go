package files

import (
	"os"

	"geodns/internal/base/mistake"
	"geodns/internal/base/osfile"
	"geodns/internal/change/zonedir"
)

// After a restart or a takeover, this server does not know how large the accepted $INCLUDE files were. The served zone
// shows what is lost, but not from which file. So the loss is charged to each included file that has been written since.

// estimateIncluded returns the sizes that a file's includes may have had in the served version, or nil if none can have shrunk.
func (ld *Loader) estimateIncluded(r *zonedir.Result) map[string]int {
	if len(r.Stats.Included) == 0 || !ld.Settings.Config().Mistakes().Refuses(mistake.Strict) {
		return nil
	}
	lost := ld.Publisher.CountLost(r.Change())
	if lost == 0 {
		return nil
	}
	accepted := ld.Publisher.Storage.LastFileAccepted(r.Apex)
	sizes := map[string]int{}
	for path, records := range r.Stats.Included {
		if info, err := os.Stat(path); err != nil || accepted.IsZero() || osfile.ID(info).Ctime >= accepted.UnixNano() {
			sizes[path] = records + lost
		}
	}
	return sizes
}

// exceedsShrinkLimit reports whether a held file would be refused for its size. had is that of the former primary's file.
func (ld *Loader) exceedsShrinkLimit(r *zonedir.Result, had int) bool {
	return r.JudgeSize(had, ld.estimateIncluded(r), ld.Settings.Config().Mistakes()).Refused
}
