package primary

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/transfer/fetch"
)

// Relays implements transfer.Relay. A member of the fleet relays updates for the zones that it gets
// from the fleet's primary.
func (pr *Primary) Relays(apex wire.Domain) bool {
	to := pr.Settings.Config().Relay
	return slices.ContainsFunc(pr.Settings.Zones().Primaries[apex], func(p config.Primary) bool { return p.Addr == to })
}

// Relay implements transfer.Relay.
func (pr *Primary) Relay(request []byte, originalID uint16) ([]byte, error) {
	to := pr.Settings.Config().Relay
	if !to.IsValid() {
		return nil, errors.New("the primary has just changed")
	}
	response, err := pr.relay.Pass(request, originalID, func(ctx context.Context, msg []byte) ([]byte, error) {
		return fetch.Exchange(ctx, pr.Settings.Primary(config.Primary{Addr: to}), msg)
	})
	if err != nil {
		return nil, fmt.Errorf("primary %s: %w", to, err)
	}
	return response, nil
}
