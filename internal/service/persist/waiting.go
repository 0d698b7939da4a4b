package persist

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/storelayout"
	"geodns/internal/health"
	"geodns/internal/steer/conditions"
)

// waitingFile lies beside the store while commands wait for the primary. They are not in the store, because a restored
// backup would give them again.
type waitingFile struct {
	Drains        []savedDrain        `json:"drains"`
	Cancellations []savedCancellation `json:"cancellations"`
}

// savedDrain adds the fields that the JSON of a health.Drain omits.
type savedDrain struct {
	health.Drain
	Immediate bool        `json:"immediate,omitempty"`
	Wait      health.Wait `json:"wait,omitzero"`
}

type savedCancellation struct {
	Drain savedDrain `json:"drain"`
	Zone  string     `json:"zone,omitempty"`
	Since time.Time  `json:"since"`
	Heard time.Time  `json:"heard"`
}

func saveDrain(d health.Drain) savedDrain { return savedDrain{d, d.Immediate, d.Wait} }

func (s savedDrain) restore() health.Drain {
	d := s.Drain
	d.Immediate = s.Immediate
	d.Wait = s.Wait
	return d
}

func (st *Store) waitingPath() string { return storelayout.Waiting.Path(st.Settings.Start.Store) }

// loadWaiting returns the stored waiting commands. An unreadable file must not keep the other drains from loading.
func (s *stateStore) loadWaiting() (w conditions.Waiting) {
	var f waitingFile
	text, err := os.ReadFile(s.waitingPath())
	if errors.Is(err, fs.ErrNotExist) {
		return w
	}
	if err == nil {
		err = json.Unmarshal(text, &f)
	}
	if err != nil {
		s.Log.Warn("cannot read the drains and undrains that were waiting for the primary: repeat them, and delete the file",
			"event", "waiting-commands-read-failed", "file", s.waitingPath(), "error", err)
		return w
	}
	for _, d := range f.Drains {
		w.Drains = append(w.Drains, d.restore())
	}
	for _, c := range f.Cancellations {
		w.Cancellations = append(w.Cancellations, health.Cancellation{Drain: c.Drain.restore(), Zone: c.Zone, Since: c.Since, Heard: c.Heard})
	}
	s.waiting = w
	return w
}

// saveWaiting must follow saveCommands, so that a crash loses no drain that has just stopped waiting.
func (s *stateStore) saveWaiting(w conditions.Waiting) error {
	if slices.Equal(w.Drains, s.waiting.Drains) && slices.Equal(w.Cancellations, s.waiting.Cancellations) {
		return nil
	}
	if err := s.writeWaiting(w); err != nil {
		return fmt.Errorf("cannot store the commands that wait for the primary: %w", err)
	}
	s.waiting = w
	return nil
}

func (st *Store) writeWaiting(w conditions.Waiting) error {
	if w.IsEmpty() {
		return os.RemoveAll(st.waitingPath())
	}
	var f waitingFile
	for _, d := range w.Drains {
		f.Drains = append(f.Drains, saveDrain(d))
	}
	for _, c := range w.Cancellations {
		f.Cancellations = append(f.Cancellations, savedCancellation{Drain: saveDrain(c.Drain), Zone: c.Zone, Since: c.Since, Heard: c.Heard})
	}
	text, err := json.Marshal(f)
	if err != nil {
		return err
	}
	like, err := os.Stat(st.Settings.Start.Store)
	if err != nil {
		return err
	}
	return atomicfile.Replace(st.waitingPath(), like, atomicfile.Bytes(text))
}
