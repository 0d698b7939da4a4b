package daemon

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// announceShutdown notifies systemd and the components that shutdown has begun.
func (d *instance) announceShutdown() {
	if d.upgrade.successor != nil {
		return // the service continues
	}
	d.Stopping.Store(true)
	d.probes.Fleet.AnnounceStop()
	d.storeSockets()
	if d.store.DB != nil && !d.Paused.Load() {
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
