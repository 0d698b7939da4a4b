package conditions

import (
	"slices"

	"geodns/internal/health"
)

// GiveUpDrains cancels the drains that were issued here, when this server stops being the primary, and
// returns them. Call SetForeign first, so that the published ones stay in force.
func (k *WorldKeeper) GiveUpDrains() (given health.Drains) {
	k.replace(func(n *change) bool {
		given = slices.DeleteFunc(slices.Clone(n.local), func(d health.Drain) bool { return d.Isolated })
		n.setDrains(n.local.Without(given))
		return len(given) > 0
	})
	k.Pending.Save.Wake()
	return given
}
