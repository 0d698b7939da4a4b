package monitor

import (
	"context"
	"net/netip"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

// options is Options with a Prober whose methods a test can replace one by one.
type options struct {
	Options
	Probe       func(context.Context, Key, *steertxt.Check) probe.Result
	Hold        func(context.Context, Key, *steertxt.Check, func(string)) (Held, probe.Result)
	Allowed     func(netip.Addr, bool) string
	unlisted    func(netip.Addr) bool
	rateLimited bool
}

func (o options) monitor() *Monitor {
	o.Prober = fakeProber{&o}
	return New(o.Options)
}

type fakeProber struct{ o *options }

func (p fakeProber) Probe(ctx context.Context, k Key, c *steertxt.Check) probe.Result {
	return p.o.Probe(ctx, k, c)
}

func (p fakeProber) Hold(ctx context.Context, k Key, c *steertxt.Check, died func(string)) (Held, probe.Result) {
	if p.o.Hold == nil {
		return nil, p.o.Probe(ctx, k, c)
	}
	return p.o.Hold(ctx, k, c, died)
}

func (p fakeProber) Allowed(a netip.Addr, own bool) string {
	if p.o.Allowed == nil {
		return ""
	}
	return p.o.Allowed(a, own)
}

func (p fakeProber) Unlisted(*steer.Program) func(steer.Target) bool {
	return func(t steer.Target) bool { return p.o.unlisted != nil && p.o.unlisted(t.Addr) }
}

func (p fakeProber) UnlistedWithoutKeys(program *steer.Program) func(steer.Target) bool {
	return p.Unlisted(program)
}

func (p fakeProber) Allowlisted(netip.Addr) bool           { return !p.o.rateLimited }
func (fakeProber) Closed(netip.Addr, *steertxt.Check) bool { return false }
func (fakeProber) Primary(string) netip.AddrPort           { return netip.AddrPort{} }
