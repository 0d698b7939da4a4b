// Package due owns scheduling: it orders items by due time and waits for the next one. It suits
// callers that revisit many items on separate schedules.
//
// Invariant: an Item appears at most once, in at most one Queue. Callers must do their own locking.
package due

import (
	"container/heap"
	"context"
	"time"
)

// Item is an entry in a Queue. At is its due time, and Value is arbitrary caller data.
type Item struct {
	At    time.Time
	Value any
	place int // heap index plus 1, or 0 if not scheduled
}

// Scheduled reports whether the item is in a Queue.
func (it *Item) Scheduled() bool { return it.place > 0 }

// Queue is a priority queue ordered by due time. The zero value is an empty queue.
type Queue struct{ order order }

// Set schedules or reschedules an item. The zero time removes it.
func (q *Queue) Set(it *Item, at time.Time) {
	switch {
	case at.IsZero() && it.Scheduled():
		heap.Remove(&q.order, it.place-1)
	case at.IsZero():
	case it.Scheduled():
		it.At = at
		heap.Fix(&q.order, it.place-1)
	default:
		it.At = at
		heap.Push(&q.order, it)
	}
}

// Len returns the number of items.
func (q *Queue) Len() int { return len(q.order) }

// Take removes and returns the earliest item that is due, or nil if none is.
func (q *Queue) Take(now time.Time) *Item {
	if len(q.order) == 0 || q.order[0].At.After(now) {
		return nil
	}
	return heap.Pop(&q.order).(*Item)
}

// MaxWait is the maximum duration that Wait returns.
const MaxWait = time.Hour

// Wait returns the time until the next item is due, at most MaxWait.
func (q *Queue) Wait(now time.Time) time.Duration {
	if len(q.order) == 0 {
		return MaxWait
	}
	return min(MaxWait, max(0, q.order[0].At.Sub(now)))
}

// order is a min-heap by due time.
type order []*Item

func (o order) Len() int           { return len(o) }
func (o order) Less(i, j int) bool { return o[i].At.Before(o[j].At) }
func (o order) Swap(i, j int) {
	o[i], o[j] = o[j], o[i]
	o[i].place, o[j].place = i+1, j+1
}

// Push implements heap.Interface.
func (o *order) Push(x any) {
	*o = append(*o, x.(*Item))
	(*o)[len(*o)-1].place = len(*o)
}

// Pop implements heap.Interface.
func (o *order) Pop() any {
	last := len(*o) - 1
	it := (*o)[last]
	(*o)[last] = nil
	*o, it.place = (*o)[:last], 0
	return it
}

// Loop runs scheduled work and can be woken when the schedule changes.
type Loop chan struct{}

// NewLoop returns a Loop. Call Run to start it.
func NewLoop() Loop { return make(Loop, 1) }

// Wake interrupts Run's wait so that it checks for work again. It does not block.
func (l Loop) Wake() { Signal(l).Wake() }

// Run calls step repeatedly until ctx is done. step does the work that is due and returns how long
// to wait.
func (l Loop) Run(ctx context.Context, step func() time.Duration) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		timer.Reset(step())
		select {
		case <-ctx.Done():
		case <-l:
		case <-timer.C:
		}
	}
}
