package refresh

import (
	"context"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/fetch"
)

// hooks implements Copies with functions. monitored and unsettled may be nil.
type hooks struct {
	serial               func(context.Context, fetch.Primary, wire.Domain) (fetch.SOAResult, error)
	fetch                func(context.Context, fetch.Primary, wire.Domain, *zone.Zone, func()) (*fetch.Result, error)
	have                 func(wire.Domain) *zone.Zone
	accept               func(wire.Domain, *fetch.Result) error
	install              func(wire.Domain, *fetch.Result)
	expire               func(wire.Domain)
	monitored, unsettled func(wire.Domain) bool
}

func (h *hooks) Serial(ctx context.Context, p fetch.Primary, apex wire.Domain) (fetch.SOAResult, error) {
	return h.serial(ctx, p, apex)
}

func (h *hooks) Fetch(ctx context.Context, p fetch.Primary, apex wire.Domain, have *zone.Zone, progress func()) (*fetch.Result, error) {
	return h.fetch(ctx, p, apex, have, progress)
}

func (h *hooks) Have(apex wire.Domain) *zone.Zone                 { return h.have(apex) }
func (h *hooks) Accept(apex wire.Domain, got *fetch.Result) error { return h.accept(apex, got) }
func (h *hooks) Install(apex wire.Domain, got *fetch.Result)      { h.install(apex, got) }
func (h *hooks) Expire(apex wire.Domain)                          { h.expire(apex) }
func (h *hooks) Monitored(apex wire.Domain) bool                  { return h.monitored != nil && h.monitored(apex) }

func (h *hooks) Unsettled(apex wire.Domain) bool { return h.unsettled != nil && h.unsettled(apex) }
