package due

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"
)

func TestAgenda(t *testing.T) {
	now := time.Now()
	var a Queue
	if a.Take(now) != nil || a.Wait(now) != MaxWait {
		t.Fatal("an empty queue returned an item, or a wait other than MaxWait")
	}
	items := make([]Item, 200)
	for range 5 {
		for i := range items {
			items[i].Value = i
			at := now.Add(time.Duration(rand.IntN(1000)) * time.Millisecond)
			if i%3 == 0 {
				at = time.Time{}
			}
			a.Set(&items[i], at)
		}
	}
	for i := range items {
		if items[i].Scheduled() != (i%3 != 0) {
			t.Fatalf("item %d: Scheduled() = %t, want the opposite", i, items[i].Scheduled())
		}
	}
	last, n := now, a.Len()
	for later := now.Add(time.Second); a.Len() > 0; n-- {
		if wait := a.Wait(now); wait > 0 && a.Take(now.Add(wait-1)) != nil {
			t.Fatal("Take returned an item before it was due")
		}
		it := a.Take(later)
		if it.At.Before(last) || it.Scheduled() {
			t.Fatalf("Take returned %+v after an item due at %v, want a later item that is no longer scheduled", it, last)
		}
		last = it.At
	}
	if n != 0 {
		t.Errorf("Take never returned %d of the scheduled items", n)
	}
}

func TestLoop(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	l, steps := NewLoop(), 0
	l.Run(ctx, func() time.Duration {
		switch steps++; steps {
		case 1:
			return 0
		case 2:
			l.Wake()
			l.Wake()
			return MaxWait
		}
		cancel()
		return MaxWait
	})
	if steps != 3 {
		t.Errorf("Run called step %d times, want 3", steps)
	}
}
