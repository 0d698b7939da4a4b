package notify

import (
	"container/list"
	"time"
)

const (
	// windowSize is the number of slots per peer. After that many first attempts in a row have timed
	// out, the peer has only silentWindowSize until it responds.
	windowSize       = 256
	silentWindowSize = 4
)

// window limits the NOTIFYs to one peer. A NOTIFY needs a slot to start, and keeps it until its first
// attempt is answered or times out. Retries need none, so zones that the peer ignores can't block
// the others for long.
type window struct {
	used     int
	timeouts int // since the last response
	// waiting is served newest first, so that a change overtakes the backlog from startup.
	waiting list.List
}

func (w *window) full() bool {
	return w.used >= windowSize || w.timeouts >= windowSize && w.used >= silentWindowSize
}

// takeSlot reports whether a target may start. If not, it is scheduled again when it gets a slot.
func (n *Notifier) takeSlot(t *target) bool {
	w := n.windows[t.peer.Addr]
	if w == nil {
		w = &window{}
		n.windows[t.peer.Addr] = w
	}
	switch {
	case t.hasSlot:
	case w.full():
		t.waiting = w.waiting.PushFront(t)
	default:
		t.hasSlot = true
		w.used++
	}
	return t.hasSlot
}

// leaveWindow gives up a target's slot or its place in the queue, and fills the free slots.
func (n *Notifier) leaveWindow(t *target) {
	w := n.windows[t.peer.Addr]
	switch {
	case w == nil:
		return
	case t.hasSlot:
		w.used--
	case t.waiting != nil:
		w.waiting.Remove(t.waiting)
	}
	t.hasSlot, t.waiting = false, nil
	for !w.full() && w.waiting.Len() > 0 {
		next := w.waiting.Remove(w.waiting.Front()).(*target)
		next.hasSlot, next.waiting = true, nil
		w.used++
		n.queue.Set(&next.Item, time.Now())
		n.loop.Wake()
	}
	if w.used == 0 {
		delete(n.windows, t.peer.Addr)
	}
}
