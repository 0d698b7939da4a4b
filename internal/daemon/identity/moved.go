package identity

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/localaddr"
	"geodns/internal/config"
	"geodns/internal/server"
)

// A member that lacks one of its addresses has derived its sockets from the interfaces at its start. DHCP may
// be late, or the address may arrive. The server then starts over, with new sockets.

// relocateEvery is the interval between looks at the interfaces. A change must be seen twice, because addresses
// and routes come in several steps.
const relocateEvery = 2 * time.Second

// AwaitMove waits until Relocated has a result for the running configuration. It returns false if ctx is done first,
// or if the machine has all its addresses. It also waits until save succeeds, because starting over loses what is only in memory.
func AwaitMove(ctx context.Context, running func() *config.Config, save func(verify bool) error) bool {
	for seen := false; len(running().Fleet.Awaited) > 0 && due.Sleep(ctx, relocateEvery); {
		moved := Relocated(running()) != nil
		if seen && moved && save(false) == nil {
			return true
		}
		seen = moved
	}
	return false
}

// Relocated returns the configuration for the machine's present addresses, or nil if that is the running one. It
// is also nil while a new address cannot be bound, because the server would not start.
func Relocated(running *config.Config) *config.Config {
	next := running.Relocated(localaddr.Locate)
	if next == nil {
		return nil
	}
	blocked := func(at netip.AddrPort) bool {
		return !slices.Contains(next.Fleet.Awaited, at) && cmp.Or(server.Obstacle("tcp", at), server.Obstacle("udp", at)) != nil
	}
	if slices.ContainsFunc(next.Listen, blocked) {
		return nil
	}
	return next
}
