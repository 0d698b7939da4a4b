package forecast

import (
	"net/netip"

	"geodns/internal/steer/snapshot"
)

// ordinaryClients implements resolver.Permissions for clients that are no zone's secondary.
type ordinaryClients struct{}

func (ordinaryClients) Knows([]byte, *snapshot.Access, netip.Addr, string) bool { return false }
func (ordinaryClients) MayUpdate([]byte, string) bool                           { return false }

// WithQueryAllow returns a Model of the same zones, in which a private zone exists only for the clients in
// its query-allow. Other models answer as if every client had a resolver there.
func (m *Model) WithQueryAllow() *Model {
	n := New(m.Snapshot, m.Table)
	n.Unprobed = m.Unprobed
	n.Now = m.Now
	n.ApplyQueryAllow()
	return n
}

// ApplyQueryAllow is like WithQueryAllow, but changes a Model that has not been asked yet.
func (m *Model) ApplyQueryAllow() { m.resolver.Permissions = ordinaryClients{} }

// noteAccess notes that an answer from a private zone depends on the client's own network.
func (m *Model) noteAccess(q Question) {
	if m.resolver.Permissions == nil {
		return
	}
	if z := m.ZoneOf(q.Name); z != nil && !z.Access.IsPublic() {
		m.used.addRanking(nil)
	}
}
