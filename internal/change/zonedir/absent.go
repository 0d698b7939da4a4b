package zonedir

import (
	"slices"
	"time"
)

// postpone leaves a missing file's zone in service without a finding; see Dir.Undecided.
func (t *reconciler) postpone(name string) {
	f := t.files[name]
	f.stamps = nil
	f.reported = readResult{what: postponed}
	t.states.mu.Lock()
	defer t.states.mu.Unlock()
	if old := t.states.byFile[name]; old != nil && old.Missing {
		st := *old
		st.Broken = time.Time{}
		st.Held = false
		st.Shrunk = false
		st.Missing = false
		st.Findings = 0
		t.states.put(name, &st)
	}
}

// Absent returns the names of the missing files whose zones are still served, sorted.
func (d *Dir) Absent() (names []string) {
	for name, f := range d.files {
		if f.reported.what == missing || f.reported.what == postponed {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
