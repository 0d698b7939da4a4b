package config

import "geodns/internal/base/mistake"

// Mistakes returns the settings that decide about changes.
func (c *Config) Mistakes() mistake.Policy {
	return mistake.Policy{Level: c.RiskyChanges, ShrinkLimit: c.ShrinkLimit, RelaysCommands: c.Fleet.RelayCommands}
}

// RefusesRisky reports whether risky-changes is refuse or strict.
func (c *Config) RefusesRisky() bool { return c.Mistakes().Refuses(mistake.Refuse) }
