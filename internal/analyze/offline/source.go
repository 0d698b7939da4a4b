package offline

import (
	"fmt"
	"net/netip"
	"slices"

	"geodns/internal/config"
)

// judgeSource returns an error if a change of the settings keeps this machine from contacting the other members.
// Outside a fleet, a missing address is only a warning, because a floating address may arrive later.
func judgeSource(cfg *config.Config, previous func() (*config.Config, error)) error {
	source := findMissingSource(cfg)
	if !source.IsValid() {
		return nil
	}
	if old, err := previous(); err != nil || findMissingSource(old).IsValid() { // an old fault must not block other commits
		return nil
	}
	return fmt.Errorf("transfer.source: %s is not an address of this machine, so replication would stop; "+
		"remove the setting, and each member sends from its own address", source)
}

// findMissingSource returns the address from which the members would be contacted, if this machine has no address of
// transfer.source.
func findMissingSource(cfg *config.Config) netip.Addr {
	list, members := cfg.Transfer.Source, cfg.Fleet.Servers
	if len(members) < 2 || !slices.Equal(list.ListMissing(), list) {
		return netip.Addr{}
	}
	return list.For(members[0].Address.Addr())
}
