package daemon

import (
	"context"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/service"
)

// A rolling update starts this server while the old one still has the store. Once the store is free, a new
// instance in this process takes over the sockets. It opens the store, the control socket and the other
// listeners as any start does.

const (
	// freeFor is how long the store must stay free. It is also free during the other server's own upgrade
	// or quick restart, and that server must get it back.
	freeFor = 3 * time.Second
	// freePoll is the interval between checks.
	freePoll = 250 * time.Millisecond
)

// interim holds the serials, by apex, that an instance served while the store was locked.
type interim struct {
	own, copies map[wire.Domain]uint32
}

func (i *interim) ownSerials() map[wire.Domain]uint32 {
	if i == nil {
		return nil
	}
	return i.own
}

// interimOf returns the serials in service. The instance must be paused.
func interimOf(d *service.Parts) *interim {
	i := &interim{own: map[wire.Domain]uint32{}, copies: map[wire.Domain]uint32{}}
	for s := range d.Snapshot.Load().Zones.Each {
		if s.Zone == nil {
			continue
		}
		serials := i.own
		if d.Settings.Secondary(s.Domain()) {
			serials = i.copies
		}
		serials[s.Domain()] = s.Zone.Serial()
	}
	return i
}

// refreshInterimCopies fetches the versions that the store lacks, because their NOTIFY will not be repeated.
func (d *instance) refreshInterimCopies() {
	if d.interim == nil {
		return
	}
	for apex, serial := range d.interim.copies {
		if z := d.Publisher.Serving(apex); z != nil && wire.NewerSerial(serial, z.Serial()) {
			_ = d.secondary.Refresher().Retransfer(apex, false) // it only fails if the zone is local now
		}
	}
}

// awaitOtherServer arranges to open what another server holds, until alive is cancelled.
func (d *instance) awaitOtherServer(alive context.Context) {
	switch {
	case d.store.Locked():
		d.runWhen(func() bool { return awaitFree(alive, d.store.InUse) }, d.reopenStore)
	case d.control == nil && d.awaitsControl():
		inUse := func() bool { return control.InUse(d.Settings.Start.Control) }
		d.runWhen(func() bool { return awaitFree(alive, inUse) }, func(context.Context) int { return d.reopenControl(alive) })
	}
}

// awaitsControl reports whether the server that has the control socket may be the one that this server replaces. A server
// with another store is a different one, whose commands must not come here.
func (d *instance) awaitsControl() bool {
	return (d.store.Locked() || d.Settings.Start.Store == "") && control.InUse(d.Settings.Start.Control)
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

// reopenStore hands over to a new instance. If the store is locked again by then, that instance waits in turn.
func (d *instance) reopenStore(ctx context.Context) (pid int) {
	d.Log.Info("the store is free: opening it and loading the zones again", "event", "store-free", "file", d.Settings.Start.Store)
	return d.startOver(ctx)
}

// reopenControl opens the control socket of a server that has no store. A new instance would lose its state.
func (d *instance) reopenControl(alive context.Context) (pid int) {
	defer d.upgrade.running.Store(false)
	if d.openControl() != nil {
		d.awaitOtherServer(alive)
		return 0
	}
	d.control.Serve()
	d.Log.Info("the control socket is open now", "event", "control-listening", "path", d.Settings.Start.Control)
	return 0
}
