package daemon

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	// catchUpWait is how long a stopping server lets its secondaries fetch what they lack. BIND needs about a second.
	catchUpWait = 3 * time.Second
	// deliveryWait is how long a receiver may take to confirm a message, once a stop or an upgrade has begun.
	deliveryWait = 3 * time.Second
)

// leave passes on what would be lost with this server. It runs while all parts still work, and never for an upgrade.
func (d *instance) leave(ctx context.Context) {
	var delivering sync.WaitGroup
	delivering.Go(func() { d.finishDeliveries(ctx) })
	defer delivering.Wait()

	d.member.Leave(ctx) // updates go on until a successor has the role
	catchingUp, cancel := context.WithTimeout(ctx, catchUpWait)
	defer cancel()
	d.gate.endUpdates(catchingUp)
	d.primary.AwaitSecondaries(catchingUp)
}

func (d *instance) finishDeliveries(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, deliveryWait)
	defer cancel()
	d.admin.Notifications.Finish(ctx)
}

// announceShutdown notifies systemd and the components that shutdown has begun.
func (d *instance) announceShutdown() {
	if d.upgrade.successor != nil {
		return // the service continues
	}
	d.Stopping.Store(true)
	d.probes.Fleet.AnnounceStop()
	d.storeSockets()
	if !d.Paused.Load() {
		d.store.DB.BeginShutdown()
	}
	d.manager().Stopping()
	d.admin.Drills.Close("the server is shutting down")
}

// shutdownHooks stops components in reverse order of registration.
type shutdownHooks struct {
	mu    sync.Mutex
	parts []func(context.Context) error
}

func (e *shutdownHooks) register(f func()) {
	e.registerContext(func(context.Context) error {
		f()
		return nil
	})
}

// registerContext registers a slow shutdown step, which must stop when its context is done.
func (e *shutdownHooks) registerContext(f func(context.Context) error) { e.parts = append(e.parts, f) }

// runAll stops every component. Concurrent callers block until shutdown is complete.
func (e *shutdownHooks) runAll(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	var errs []error
	for _, f := range slices.Backward(e.parts) {
		errs = append(errs, f(ctx))
	}
	e.parts = nil
	return errors.Join(errs...)
}
