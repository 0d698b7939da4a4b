package settings

import (
	"context"
	"time"

	"geodns/internal/cluster/role"
	"geodns/internal/dns/wire"
)

// standing is a role, and a channel that is closed when the next one replaces it.
type standing struct {
	role.State
	replaced chan struct{}
}

// Role returns this server's role. It is zero without fleet.servers.
func (c *Current) Role() role.State { return c.role.Load().State }

// SetRole replaces the role.
func (c *Current) SetRole(s role.State) {
	if old := c.role.Swap(&standing{s, make(chan struct{})}); old != nil {
		close(old.replaced)
	}
}

// roleWait limits how long an update waits for a change of role. nsupdate waits longer over TCP.
const roleWait = 5 * time.Second

// AwaitRole waits briefly while the role is changing, so that an update is neither refused nor sent to a
// former primary. Unlike the other methods, it blocks.
func (c *Current) AwaitRole() {
	s := c.role.Load()
	if s.Phase.Settled() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), roleWait)
	defer cancel()
	for ; !s.Phase.Settled(); s = c.role.Load() {
		select {
		case <-s.replaced:
		case <-ctx.Done():
			return
		}
	}
}

// WhileRoleLasts returns a context that ends with the role or the phase.
func (c *Current) WhileRoleLasts(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	replaced := c.role.Load().replaced
	go func() {
		select {
		case <-replaced:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// IsMemberKey implements transfer.Rules.
func (c *Current) IsMemberKey(name string) bool { return c.Config().Fleet.IsMemberKey(name) }

// HasOutsideSecondary reports whether a server that is no member may transfer a zone.
func (c *Current) HasOutsideSecondary(apex wire.Domain) bool {
	for _, peer := range c.Zones().Zone(apex).Allow {
		if !c.IsMemberKey(peer.Key) {
			return true
		}
	}
	return false
}

// Withholds implements transfer.Rules. A primary that has not compared its versions yet may be out of date.
func (c *Current) Withholds(key string) bool {
	return c.Role().Phase.Compares() && c.IsMemberKey(key)
}

// FromMembers reports whether a zone is the members', as opposed to a copy of another server's zone.
func (c *Current) FromMembers(apex wire.Domain) bool { return fromMembers(c, apex) }

func fromMembers[N zoneName](c *Current, apex N) bool {
	fleet := &c.Config().Fleet
	keys := findZone(c.Zones(), apex).PrimaryKeys
	switch {
	case fleet.Self == "":
		return false
	case len(keys) == 0:
		return !isUnwanted(c, apex)
	}
	return c.IsMemberKey(keys[0])
}

// PrimaryOf returns the name of the server in fleet.servers that a zone is copied from, or "".
func (c *Current) PrimaryOf(apex wire.Domain) string {
	if f := &c.Config().Fleet; f.Follows() && c.FromMembers(apex) {
		return f.Primary
	}
	return ""
}
