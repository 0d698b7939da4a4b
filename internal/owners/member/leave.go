package member

import "context"

// Leave is role.RoleKeeper.Leave. It must be called before any part of the server stops, and never for an upgrade.
func (m *Member) Leave(ctx context.Context) {
	if m != nil {
		m.keeper.Leave(ctx)
	}
}
