package persist

import (
	"fmt"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
)

// refusalShown is how long a refused change is reported, if no later one shows that the store works again.
const refusalShown = time.Hour

// WriteProblems lists what a durable store has failed to write.
func (st *Store) WriteProblems() (list []problem.Problem) {
	if !st.Durable() {
		return nil
	}
	const remedy = "check for a full disk"
	path := st.Settings.Start.Store
	if n := st.Publisher.Storage.UnstoredCount(); n > 0 {
		text := fmt.Sprintf("cannot write %s to the store %s: recent changes will be lost on restart", humanize.Count(n, "zone"), path)
		list = append(list, problem.Problem{Code: problem.StoreFailed, Text: text, Remedy: remedy})
	}
	if f := st.Publisher.Storage.LastWriteFailure(); f != nil && time.Since(f.At) < refusalShown {
		zone := f.Apex.String()
		text := fmt.Sprintf("cannot write to the store %s, so the last update or command was refused (zone %s, at %s): %v",
			path, zone, f.At.UTC().Format(time.RFC3339), f.Err)
		list = append(list, problem.Problem{Code: problem.StoreRefusesChanges, Zone: zone, Text: text, Remedy: remedy})
	}
	if st.tooManyEntries.Load() {
		text := "there are too many drains for the store " + path + ": new drains and failovers will be lost on restart"
		list = append(list, problem.Problem{Code: problem.StoreLosesState, Text: text, Remedy: "cancel some with geodns undrain"})
	} else if st.healthUnstored.Load() || st.Conditions.Unstored() != "" {
		text := "cannot write to the store " + path + ": drains, failovers and node health will be lost on restart"
		list = append(list, problem.Problem{Code: problem.StoreLosesState, Text: text, Remedy: remedy})
	}
	return list
}

// Failing reports whether there should be a store, and it is unusable or fails to write.
func (st *Store) Failing() bool {
	return st.Err != nil || st.DB.ReadOnly() != nil || len(st.WriteProblems()) > 0
}
