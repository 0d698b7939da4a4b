package harness

import (
	"encoding/json"
	"time"
)

// AwaitNotified waits until the server has on record that a receiver got a message about an incident of a kind.
// Call it before a stop: the receiver has a message before it responds, and a stop cancels a delivery in flight.
func (m *Machine) AwaitNotified(receiver, kind string) {
	m.t.Helper()
	var text string
	isRecorded := func() bool {
		text = m.Read("state/geodns.db.notified")
		var records map[string]map[string]struct{ Kind string } // by receiver and incident
		_ = json.Unmarshal([]byte(text), &records)              // the file may not exist yet
		for _, record := range records[receiver] {
			if record.Kind == kind {
				return true
			}
		}
		return false
	}
	if !Within(longPatience, 20*time.Millisecond, isRecorded) {
		m.t.Fatalf("%s has recorded the messages %q, want one to %s about %s", m.Name, text, receiver, kind)
	}
}
