// Package monitortest provides a monitor.Prober for tests.
package monitortest

import (
	"context"
	"net/netip"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
	"geodns/internal/steer/monitor"
)

// Prober probes by calling itself. It allows every address, and holds no connection.
type Prober func(context.Context, monitor.Key, *steertxt.Check) probe.Result

// Probe calls p.
func (p Prober) Probe(ctx context.Context, k monitor.Key, c *steertxt.Check) probe.Result {
	return p(ctx, k, c)
}

// Hold calls p.
func (p Prober) Hold(ctx context.Context, k monitor.Key, c *steertxt.Check, _ func(string)) (monitor.Held, probe.Result) {
	return nil, p(ctx, k, c)
}

// Allowed allows every address.
func (Prober) Allowed(netip.Addr, bool) string { return "" }

// Unlisted reports false for every target.
func (Prober) Unlisted(*steer.Program) func(steer.Target) bool {
	return func(steer.Target) bool { return false }
}

// UnlistedWithoutKeys reports false for every target.
func (p Prober) UnlistedWithoutKeys(program *steer.Program) func(steer.Target) bool {
	return p.Unlisted(program)
}

// Allowlisted exempts every address from rate limits.
func (Prober) Allowlisted(netip.Addr) bool { return true }

// Closed reports false.
func (Prober) Closed(netip.Addr, *steertxt.Check) bool { return false }

// Primary treats every zone as local.
func (Prober) Primary(string) netip.AddrPort { return netip.AddrPort{} }
