package daemon

import (
	"context"
	"errors"
	"io/fs"

	"geodns/internal/base/storelayout"
	"geodns/internal/cluster/commandrelay"
	"geodns/internal/control"
	"geodns/internal/daemon/process"
	"geodns/internal/service/delegation"
	"geodns/internal/service/outboundquery"
	"geodns/internal/service/waiting"
	"geodns/internal/status/admin"
	"geodns/internal/status/web"
)

// startServices starts the HTTP server, the control socket and rate sampling. A failure is logged
// with a remedy. It cancels an upgrade, but not a normal start.
func (d *instance) startServices(ctx context.Context) error {
	defer d.inherited.Close()
	uses := delegation.Uses{Asker: outboundquery.NewAsker(d.Settings), Log: d.Log, Snapshot: d.Snapshot, Fleet: d.probes.Fleet}
	uses.File = d.store.Beside(storelayout.Delegations)
	delegations := delegation.New(uses)
	var queue *waiting.Queue
	if d.member != nil {
		queue = waiting.New(d.Log, d.Conditions, d.member)
	}
	d.admin = admin.Start(ctx, &d.work.WaitGroup, admin.Services{
		Parts: &d.Parts, Process: d, Version: d.o.Version, ConfigFile: d.o.Config,
		Server: d.server, Certificates: &d.shared.certificates, Geography: d.geography,
		Monitor: d.probes.Monitor, Fleet: d.probes.Fleet, Loss: &d.probes.Loss, StatusFiles: d.probes,
		Store: d.store, Primary: d.primary, Secondary: d.secondary, Files: d.files, Keys: d.keys,
		Member: d.member, Exchanger: d.exchanger, News: &d.news,
		API: &d.api, Judge: d.judge, Delegations: delegations, Waiting: queue,
	})
	d.work.Go(func() {
		d.geography.Follow(ctx, func() {
			process.ReleaseMemoryAfter(func() { d.reloadGeography(false) })
		})
	})
	if !d.o.Embedded { // otherwise this program may not be geodns
		d.work.Go(func() { d.geography.Downloads.Run(ctx) })
	}
	d.http.Sources = web.SourcesOf(d.admin)
	strict := d.predecessor != nil && !d.predecessor.Force && d.resumed == nil
	if err := d.http.Listen(d.Settings.Start.HTTP, d.inherited); err != nil && strict && d.predecessor.HTTP {
		return suggestForce(err)
	}
	d.ending.registerContext(d.http.Shutdown)
	if d.member != nil {
		relay := commandrelay.New(commandrelay.Options{
			Settings: d.Settings, Member: d.member, Fleet: d.probes.Fleet, Drills: d.admin.Drills,
			Handlers: &control.Handlers{Commands: d.admin.Commands, Keys: d.keys, Log: d.Log},
		})
		queue.Relay = relay
		queue.Commands = d.admin.Commands
		d.admin.Relay = queue
		d.admin.Drills.Members = relay
		d.upgrade.relay = relay
		d.work.Go(func() { relay.Run(ctx) })
		d.work.Go(func() { queue.Run(ctx) })
	}
	if err := d.openControl(); err != nil && strict {
		return suggestForce(err)
	}
	d.api.Backend = d.admin.Commands
	d.api.Settings = d.Settings
	d.api.Certificates = &d.shared.certificates
	d.api.Log = d.Log
	d.ending.registerContext(d.api.Detach)
	if err := d.api.Listen(d.inherited); err != nil && strict {
		return suggestForce(err)
	}
	d.http.Start()
	return nil
}

// HTTPAddr implements admin.Process.
func (d *instance) HTTPAddr() string { return d.http.Addr() }

// LostLogLines implements admin.Process.
func (d *instance) LostLogLines() uint64 {
	if queue, ok := d.o.Stderr.(*process.LogQueue); ok {
		return queue.Lost()
	}
	return 0
}

func (d *instance) flushLog() {
	if queue, ok := d.o.Stderr.(*process.LogQueue); ok {
		queue.Flush()
	}
}

func (d *instance) openControl() error {
	if d.Settings.Start.Control == "" {
		return nil
	}
	handlers := control.Handlers{Commands: d.admin.Commands, Keys: d.keys, Local: d.admin.Local, Relay: d.admin.Relay, Log: d.Log}
	s, err := control.Listen(d.Settings.Start.Control, handlers, d.inherited)
	if err != nil {
		remedy := `set "control" in the configuration to another path, or to "" to disable it`
		if errors.Is(err, fs.ErrPermission) {
			remedy = `give this user access to the directory and remove any socket that another user left there, or ` + remedy
		}
		d.Log.Error("cannot open control socket: geodns status and geodns reload are unavailable; use SIGHUP to reload",
			"event", "control-listen-failed", "error", err, "remedy", remedy)
		return err
	}
	d.control = s
	d.ending.registerContext(s.Shutdown)
	return nil
}
