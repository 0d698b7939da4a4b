package member

import (
	"weak"

	"geodns/internal/cluster/role"
	"geodns/internal/config"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
)

// inputs identifies the immutable snapshots that a pass over the zones reads. While it is equal, another pass
// would find the same. Take it before the pass, so that a change during the pass causes another one.
type inputs struct {
	zones  weak.Pointer[snapshot.Table] // keeps no old zones in memory
	config *config.Config
	rules  *settings.Zones
	role   role.State
}

func (zs *zoneSet) inputs() inputs {
	return inputs{weak.Make(zs.Snapshot.Load().Zones), zs.Settings.Config(), zs.Settings.Zones(), zs.Settings.Role()}
}
