package member

import (
	"slices"

	"geodns/internal/config"
)

// OldSteering implements publish.Members. A member that was never heard does not count, so it cannot block a new fleet.
// A member that has fallen silent does, because it is probably restarting.
func (m *Member) OldSteering() (names []string) {
	if m == nil {
		return nil
	}
	for _, s := range m.Fleet.OldSteering() {
		if slices.ContainsFunc(m.fleet().Others(), func(other config.Member) bool { return other.Name == s.Name }) {
			names = append(names, s.Name)
		}
	}
	if names != nil {
		m.awaitsUpgrade.Store(true)
	}
	return names
}

// retryAfterUpgrade loads the refused files once the last old member has been upgraded or removed.
func (m *Member) retryAfterUpgrade() {
	if m.awaitsUpgrade.Load() && m.OldSteering() == nil {
		m.awaitsUpgrade.Store(false)
		m.Files.RetryUnpublished()
	}
}
