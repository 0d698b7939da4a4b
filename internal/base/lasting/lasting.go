// Package lasting decides when the log mentions a fault that lasts: when it begins, when its kind changes, and when it ends.
package lasting

import (
	"sync"
	"time"
)

// Change is what an attempt adds to what the log already says.
type Change uint8

const (
	// Unchanged needs no line.
	Unchanged Change = iota
	// Began means that a fault has begun, or is of a new kind.
	Began
	// Ended means that a fault is over.
	Ended
)

// memory is how long a fault may return to an earlier kind without a new line, so that alternating kinds cannot fill the log.
const memory = time.Hour

// Fault follows the results of an operation that is repeated. The zero value has no fault.
// It is not safe for concurrent use.
type Fault struct {
	kind Kind
	left map[Kind]time.Time // when the fault last stopped being of each earlier kind
}

// Update records the result of an attempt, which is None after a success.
func (f *Fault) Update(kind Kind) Change {
	previous := f.kind
	f.kind = kind
	switch {
	case kind == previous:
		return Unchanged
	case kind == None:
		f.left = nil
		return Ended
	case previous == None:
		return Began
	}
	if f.left == nil {
		f.left = map[Kind]time.Time{}
	}
	f.left[previous] = time.Now()
	if at, known := f.left[kind]; known && time.Since(at) < memory {
		return Unchanged
	}
	return Began
}

// Faults has a Fault for each key, such as a peer. The zero value is ready, and is safe for concurrent use.
type Faults[K comparable] struct {
	mu    sync.Mutex
	byKey map[K]Fault
}

// Update is like Fault.Update, for one key.
func (fs *Faults[K]) Update(key K, kind Kind) Change {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f := fs.byKey[key]
	change := f.Update(kind)
	if kind == None {
		delete(fs.byKey, key)
		return change
	}
	if fs.byKey == nil {
		fs.byKey = map[K]Fault{}
	}
	fs.byKey[key] = f
	return change
}
