package daemon

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/server"
	"geodns/internal/transfer"
	"geodns/internal/transfer/send"
)

// gate passes updates, NOTIFY and transfers to a handler, or holds them back while the store moves
// between processes.
type gate struct {
	mu       sync.Mutex
	opened   sync.Cond
	handler  func(*server.Exchange) // nil while requests are held back
	inFlight atomic.Int64           // requests and journal reads that may need the store
	closing  bool                   // only updates are held back so far
	updates  atomic.Int64           // in flight
	ended    bool                   // updates get SERVFAIL, because the server is stopping
}

// newGate returns a closed gate.
func newGate() *gate {
	g := &gate{}
	g.opened.L = &g.mu
	return g
}

// Answer implements server.Exchanges. The server limits how many calls can be waiting.
func (g *gate) Answer(x *server.Exchange) {
	var update int64
	if transfer.IsUpdate(x) {
		update = 1
	}
	g.mu.Lock()
	for g.handler == nil || (g.closing && update > 0) {
		g.opened.Wait()
	}
	handle := g.handler
	if g.ended && update > 0 {
		handle = failUpdate
	}
	g.inFlight.Add(1)
	g.updates.Add(update)
	g.mu.Unlock()
	// Once the response begins, the request has made its changes and only waits for the client.
	x.BeforeSend = sync.OnceFunc(func() {
		g.inFlight.Add(-1)
		g.updates.Add(-update)
	})
	defer x.BeforeSend()
	handle(x)
}

// open sends waiting and future requests to handler.
func (g *gate) open(handler func(*server.Exchange)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.handler, g.closing = handler, false
	g.opened.Broadcast()
}

// close holds back new requests, and waits for those that need the store until ctx is done. Updates go first,
// because they may be waiting for a transfer.
func (g *gate) close(ctx context.Context) {
	g.mu.Lock()
	g.closing = true
	g.mu.Unlock()
	awaitZero(ctx, &g.updates)
	g.open(nil)
	awaitZero(ctx, &g.inFlight)
}

// endUpdates fails all further updates, and waits for those in flight until ctx is done.
func (g *gate) endUpdates(ctx context.Context) {
	g.mu.Lock()
	g.ended = true
	g.mu.Unlock()
	awaitZero(ctx, &g.updates)
}

// failUpdate answers with SERVFAIL, after which clients try again. After REFUSED, they would give up.
func failUpdate(x *server.Exchange) { _ = x.Reply(wire.RcodeServFail) }

func awaitZero(ctx context.Context, n *atomic.Int64) {
	for n.Load() > 0 && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
}

// gatedJournal makes the gate wait for journal reads, which a large IXFR continues while it sends.
type gatedJournal struct {
	send.Journal
	gate *gate
}

// Changes implements send.Journal.
func (j gatedJournal) Changes(apex wire.Domain, from uint32, f func(*send.Change) error) error {
	j.gate.inFlight.Add(1)
	defer j.gate.inFlight.Add(-1)
	return j.Journal.Changes(apex, from, f)
}
