package notification

import (
	"context"
	"time"

	"geodns/internal/base/due"
)

// Finish starts no further message, and waits for those in flight until ctx is done. A receiver may have a message before
// it confirms that, and an alert that is not on record would never be ended.
func (s *Sender) Finish(ctx context.Context) {
	isBusy := func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.finishing = true
		return s.inFlight > 0
	}
	for isBusy() && due.Sleep(ctx, 10*time.Millisecond) {
	}
}

// Resume undoes Finish.
func (s *Sender) Resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishing = false
	s.Changed.Wake()
}
