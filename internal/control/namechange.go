package control

// NeedsCommand reports whether the name's clients move only if a person runs geodns failback.
func (c *NameChange) NeedsCommand() bool { return c.Failover != nil && c.Failover.Command != "" }

// Urgency orders changes. Those that need a person have the lowest values.
func (c *NameChange) Urgency() int {
	switch {
	case c.Lost:
		return 0
	case c.NeedsCommand():
		return 1
	case c.After.Unfiltered, c.Failover != nil && c.Failover.After.Held:
		return 2 // the answers keep the drained nodes
	case c.Failover != nil && c.Failover.Policy == "manual" && !c.Failover.After.First:
		return 3 // the clients do not return by themselves
	}
	return 4
}
