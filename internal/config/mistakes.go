package config

import "geodns/internal/base/riskychange"

// Mistakes returns the settings that decide about changes.
func (c *Config) Mistakes() riskychange.Policy {
	relays := c.Fleet.Listed() && c.Fleet.RelayCommands
	return riskychange.Policy{Level: c.RiskyChanges, ShrinkLimit: c.ShrinkLimit, RelaysCommands: relays}
}

// RefusesRisky reports whether risky-changes is strict.
func (c *Config) RefusesRisky() bool { return c.RiskyChanges == riskychange.Strict }
