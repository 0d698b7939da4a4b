package daemon

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"geodns/internal/handover"
	"geodns/internal/update"
)

// process holds what the instances in one process share. There is a second instance only after a
// failed upgrade.
type process struct {
	ctx       context.Context
	instances sync.WaitGroup
	current   atomic.Pointer[instance] // nil after an upgrade
	err       error                    // the result of the current instance

	signals        <-chan os.Signal
	releaseSignals func()
}

// carriedState is the state that is not in the store, but must survive an upgrade. Different releases
// exchange it as JSON.
type carriedState struct {
	Replays *update.Replays `json:"replays"`
}

// run serves until the server stops or another process takes over.
func (d *instance) run(ctx context.Context) error {
	if ctx == nil {
		ctx = context.Background()
	}
	p := &process{ctx: ctx, releaseSignals: func() {}}
	p.current.Store(d)
	p.start(d)
	defer p.feedWatchdog()()
	p.instances.Wait()
	p.releaseSignals()
	return p.err
}

// start runs an instance in the background.
func (p *process) start(d *instance) {
	d.process = p
	p.instances.Go(func() {
		err := d.serve(p.ctx)
		if d.predecessor != nil && !d.serving.Load() {
			d.predecessor.Fail(err)
		}
		if p.current.Load() == d {
			p.err = err
		}
	})
}

// inheritSockets receives the sockets of the previous process, if it left any.
func (d *instance) inheritSockets() (err error) {
	if d.predecessor != nil {
		d.inherited, err = d.predecessor.Sockets(d.o.Version)
		return err
	}
	if d.inherited, err = handover.Stored(); err != nil {
		d.log.Warn("cannot notify the service manager", "event", "systemd-notify-failed", "error", err)
	}
	return nil
}

// takeStore opens the store. During an upgrade it reads the zone files first, to shorten the time
// in which neither process can make changes.
func (d *instance) takeStore() error {
	if d.predecessor != nil {
		if err := d.zones.Preload(); err != nil {
			return err
		}
		if err := d.predecessor.AwaitStore(&d.carried); err != nil {
			return err
		}
	}
	d.openStore()
	return d.failUpgrade(d.storeProblem())
}

// failUpgrade turns a problem that an ordinary start tolerates into an error during an upgrade,
// since the old process may still have the data.
func (d *instance) failUpgrade(problem error) error {
	switch {
	case problem == nil || d.predecessor == nil || d.predecessor.Force:
		return nil
	case d.resumed:
		return problem
	}
	return fmt.Errorf("%w\nfix this, or use --force to upgrade anyway", problem)
}

// startServing starts answering queries, updates and commands.
func (d *instance) startServing(ctx context.Context) {
	defer d.inherited.Close()
	if d.predecessor == nil {
		d.startServices(ctx) // first, so that they are up before any query is answered
	}
	d.server.Serve()
	d.serving.Store(true)
	if d.predecessor != nil {
		// A change must not be acknowledged while the old process still answers without it.
		d.predecessor.Serving(d.server.AnswerRelayed)
		d.ending.registerContext(d.predecessor.Shutdown)
		d.startServices(ctx)
	}
	d.ending.registerContext(d.server.Shutdown)
	d.gate.open(d.sync.exchanger.Answer)
}
