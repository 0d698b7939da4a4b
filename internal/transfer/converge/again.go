package converge

import (
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/wire"
)

// PollAgain polls a zone's peers before their turn, paced by SweepRate. It returns false if a poll is in flight, whose
// result may be older than the caller's reason.
func (w *Watcher) PollAgain(apex wire.Domain) (scheduled bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	z := w.zones[apex]
	if z == nil {
		return true
	}
	defer w.loop.Wake()
	scheduled = true
	for _, p := range z.pairs {
		if p.running && p.reason == "" {
			scheduled = false
		} else if !p.running && !p.queued {
			w.fresh = due.Later(w.fresh, time.Now()).Add(time.Second / time.Duration(w.o.SweepRate))
			if !p.Scheduled() || w.fresh.Before(p.At) {
				w.agenda.Set(&p.Item, w.fresh)
			}
		}
	}
	return scheduled
}
