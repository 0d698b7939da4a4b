package daemon

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/machine"
	"geodns/internal/config"
	"geodns/internal/server"
)

// A member that lacks one of its addresses has derived its sockets from the interfaces at its start. DHCP may
// be late, or the address may arrive. A new instance in this process then derives them again.

// relocateEvery is the interval between looks at the interfaces. A change must be seen twice, because addresses
// and routes come in several steps.
const relocateEvery = 2 * time.Second

// followAddresses waits for such a change, until alive is cancelled.
func (d *instance) followAddresses(alive context.Context) {
	if len(d.Settings.Start.Fleet.Awaited) == 0 {
		return
	}
	d.work.Go(func() {
		for seen := false; due.Sleep(alive, relocateEvery); {
			next := d.relocated()
			if seen && next != nil && !d.upgrade.running.Swap(true) {
				d.upgrade.requests <- d.relocate
				return
			}
			seen = next != nil
		}
	})
}

// relocated returns the configuration for the machine's present addresses, or nil if that is the running one. It
// is also nil while a new address cannot be bound, because the new instance would not start.
func (d *instance) relocated() *config.Config {
	next := d.Settings.Config().Relocated(machine.Locate)
	if next == nil {
		return nil
	}
	blocked := func(at netip.AddrPort) bool {
		return !slices.Contains(next.Fleet.Awaited, at) && cmp.Or(server.Obstacle("tcp", at), server.Obstacle("udp", at)) != nil
	}
	if slices.ContainsFunc(next.Listen, blocked) {
		return nil
	}
	if d.o.Adjust != nil {
		d.o.Adjust(next)
	}
	return next
}

// relocate hands over to a new instance, which takes the result of relocated.
func (d *instance) relocate(ctx context.Context) (pid int) {
	d.Log.Info("this machine's addresses have changed: opening the sockets again", "event", "addresses-changed")
	return d.startOver(ctx)
}
