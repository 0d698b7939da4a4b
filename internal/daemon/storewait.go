package daemon

import (
	"context"
	"errors"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/daemon/process"
	"geodns/internal/zonestore"
)

const (
	// freeFor is how long the store must stay free. It is also free during the other server's own upgrade
	// or quick restart, and that server must get it back.
	freeFor = 3 * time.Second
	// freePoll is the interval between checks.
	freePoll = 250 * time.Millisecond
)

// prepareAndOpenStore waits while another process has the store. isReady is false after an error, or if the server
// was stopped meanwhile. During an upgrade, it leaves the store to takeStore.
func (d *instance) prepareAndOpenStore(ctx context.Context) (isReady bool, err error) {
	for {
		// Each attempt reads the configuration again, because the other server may have applied a newer one.
		if err = d.prepare(); err == nil && d.predecessor == nil {
			err = d.store.Open()
		}
		if !errors.Is(err, zonestore.ErrInUse) {
			return err == nil, err
		}
		if !d.awaitStore(ctx, err) {
			return false, context.Cause(ctx)
		}
	}
}

// awaitStore returns true once the store is free, and false after a shutdown signal, or if ctx is done.
func (d *instance) awaitStore(ctx context.Context, why error) bool {
	ctx, stop := process.NotifyShutdown(ctx)
	defer stop()
	path := d.Settings.Start.Store
	d.Log.Warn("waiting for the store: this server answers no queries until the other process has stopped",
		"event", "store-locked", "error", why,
		"remedy", `stop the other process; if both must run, set "store" to another path and restart this server`)
	d.manager().Waiting("waiting for the store: " + why.Error())
	if !awaitFree(ctx, func() bool { return zonestore.InUse(path) }) {
		d.Log.Info("server stopped", "event", "server-stopped")
		return false
	}
	d.Log.Info("the store is free: starting", "event", "store-free", "file", path)
	return true
}

// awaitFree waits until inUse has been false for freeFor. It returns false if ctx is done first.
func awaitFree(ctx context.Context, inUse func() bool) bool {
	// Checks are counted, because nothing is known about the time for which this process was stalled.
	for free := time.Duration(0); free < freeFor; {
		if !due.Sleep(ctx, freePoll) {
			return false
		}
		free += freePoll
		if inUse() {
			free = 0
		}
	}
	return true
}
