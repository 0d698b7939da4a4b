package config

import "geodns/internal/base/riskychange"

// Mistakes returns the settings that decide about changes.
func (c *Config) Mistakes() riskychange.Policy {
	return riskychange.Policy{Level: c.RiskyChanges, ShrinkLimit: c.ShrinkLimit, RelaysCommands: c.Fleet.RelayCommands}
}

// RefusesRisky reports whether risky-changes is refuse or strict.
func (c *Config) RefusesRisky() bool { return c.Mistakes().Refuses(riskychange.Refuse) }
