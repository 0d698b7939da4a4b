package member

import (
	"slices"
	"sync/atomic"

	"geodns/internal/cluster/fleet"
	"geodns/internal/config"
	"geodns/internal/service/files"
	"geodns/internal/service/settings"
)

// releases tracks the members whose release is too old for some zone files.
type releases struct {
	Settings *settings.Current
	Fleet    *fleet.Fleet
	Files    *files.Loader

	// awaitsUpgrade is set if a file may have been refused because of a member's release.
	awaitsUpgrade atomic.Bool
}

// oldMembers returns the members that cannot read version 2 of the steering records.
// A member that was never heard does not count, so it cannot block a new fleet.
// A member that has fallen silent does, because it is probably restarting.
func (rl *releases) oldMembers() (names []string) {
	for _, s := range rl.Fleet.OldSteering() {
		if slices.ContainsFunc(fleetOf(rl.Settings).Others(), func(other config.Member) bool { return other.Name == s.Name }) {
			names = append(names, s.Name)
		}
	}
	if names != nil {
		rl.awaitsUpgrade.Store(true)
	}
	return names
}

// retryAfterUpgrade loads the refused files once the last old member has been upgraded or removed.
func (rl *releases) retryAfterUpgrade() {
	if rl.awaitsUpgrade.Load() && rl.oldMembers() == nil {
		rl.awaitsUpgrade.Store(false)
		rl.Files.RetryUnpublished()
	}
}
