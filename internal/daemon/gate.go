package daemon

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/server"
)

// gate passes updates, NOTIFY and transfers to a handler, or holds them back while the store moves
// between processes.
type gate struct {
	mu       sync.Mutex
	opened   sync.Cond
	handler  func(*server.Exchange) // nil while requests are held back
	inFlight atomic.Int64
}

// newGate returns a closed gate.
func newGate() *gate {
	g := &gate{}
	g.opened.L = &g.mu
	return g
}

// Answer implements server.Exchanges. The server limits how many calls can be waiting.
func (g *gate) Answer(x *server.Exchange) {
	g.mu.Lock()
	for g.handler == nil {
		g.opened.Wait()
	}
	handle := g.handler
	g.inFlight.Add(1)
	g.mu.Unlock()
	defer g.inFlight.Add(-1)
	handle(x)
}

// open sends waiting and future requests to handler.
func (g *gate) open(handler func(*server.Exchange)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.handler = handler
	g.opened.Broadcast()
}

// close holds back new requests, and waits for those in flight until ctx is done.
func (g *gate) close(ctx context.Context) {
	g.open(nil)
	for g.inFlight.Load() > 0 && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
}
